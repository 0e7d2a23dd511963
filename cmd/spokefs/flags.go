package main

import (
	"cmp"
	"fmt"
	"net/netip"
	"os/user"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/config"
)

// durationMapper gives duration flags the syntax of the config file.
func durationMapper(ctx *kong.DecodeContext, target reflect.Value) error {
	var text string
	if err := ctx.Scan.PopValueInto("duration", &text); err != nil {
		return err
	}
	d, err := config.ParseDuration(text)
	target.SetInt(int64(d))
	return err
}

// pathMapper makes a path absolute. Unlike kong's own, it takes "~" from $HOME, as the shell and the config file do.
func pathMapper(ctx *kong.DecodeContext, target reflect.Value) error {
	if target.Kind() == reflect.Slice { // a repeated flag
		target.Set(reflect.Append(target, reflect.ValueOf("")))
		target = target.Index(target.Len() - 1)
	}
	var text string
	if err := ctx.Scan.PopValueInto("path", &text); err != nil || text == "-" || text == "" {
		target.SetString(text)
		return err
	}
	path, err := config.ExpandHome(text)
	if err == nil {
		path, err = filepath.Abs(path)
	}
	target.SetString(path)
	return err
}

// keyword is a flag's value from a fixed set, in which case does not matter.
type keyword string

// UnmarshalText implements encoding.TextUnmarshaler.
func (k *keyword) UnmarshalText(text []byte) error {
	*k = keyword(strings.ToLower(strings.TrimSpace(string(text))))
	return nil
}

// trimmed removes the spaces around the items of a list such as "a, b".
func trimmed(items []string) (out []string) {
	for _, item := range items {
		out = append(out, strings.TrimSpace(item))
	}
	return out
}

// isAll reports whether a list is the word that lifts a limit.
func isAll(items []string) bool {
	return len(items) == 1 && strings.EqualFold(strings.TrimSpace(items[0]), "all")
}

func parseProtocols(items []string) (out []string, err error) {
	if isAll(items) {
		return nil, nil
	}
	for _, item := range trimmed(items) {
		name := strings.ToLower(item)
		if !slices.Contains(fabric.Protocols(), name) {
			return nil, fmt.Errorf("--protocols must be among %s, got %q", strings.Join(fabric.Protocols(), ", "), item)
		}
		out = append(out, name)
	}
	return out, nil
}

// parseClients accepts networks and single addresses.
func parseClients(items []string) (out []netip.Prefix, err error) {
	for _, item := range trimmed(items) {
		network, err := netip.ParsePrefix(item)
		if addr, e := netip.ParseAddr(strings.Trim(item, "[]")); e == nil {
			network, err = addr.Unmap().Prefix(addr.Unmap().BitLen())
		}
		if err != nil {
			return nil, fmt.Errorf("--clients must be an IP address or a network such as 10.0.0.0/8 (0.0.0.0/0 for everyone), got %q", item)
		}
		out = append(out, network)
	}
	return out, nil
}

// parseOwner accepts USER or USER:GROUP, as names or IDs. Without a group it uses the user's primary group, or for
// a numeric user the group with the same ID.
func parseOwner(text string) (uid, gid uint32, err error) {
	name, group, _ := strings.Cut(strings.TrimSpace(text), ":")
	primary := name
	if u, err := user.Lookup(name); err == nil {
		name, primary = u.Uid, u.Gid
	}
	if g, err := user.LookupGroup(group); err == nil {
		group = g.Gid
	}
	u, err1 := strconv.ParseUint(name, 10, 32)
	g, err2 := strconv.ParseUint(cmp.Or(group, primary), 10, 32)
	if err1 != nil || err2 != nil {
		return 0, 0, fmt.Errorf("--owner must be USER or USER:GROUP, as IDs or as names that this machine knows, got %q", text)
	}
	return uint32(u), uint32(g), nil
}

func parseMode(text string) (uint16, error) {
	mode, err := strconv.ParseUint(strings.TrimPrefix(strings.TrimSpace(text), "0o"), 8, 12)
	if err != nil {
		return 0, fmt.Errorf("--mode must be octal, such as 755 or 2775, got %q", text)
	}
	return uint16(mode), nil
}
