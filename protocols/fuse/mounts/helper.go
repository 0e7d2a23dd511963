package mounts

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric/config"
)

// SourcePrefix comes before the portal's name in the source of a mount.
const SourcePrefix = "spokefs:"

// Request is what mount(8) asks of the helper.
type Request struct {
	Portal, Dir string
	// Data is the data directory of the node; empty for the default.
	Data string
	// Wait is how long to wait for a node that is still starting.
	Wait time.Duration
	// ReadOnly, NoOpen, Passthrough and Stream are the keys of [[spoke.fuse]] with these names.
	ReadOnly    bool
	NoOpen      bool
	Passthrough config.Size
	Stream      bool
	// Fake asks for everything but the mount itself.
	Fake bool
}

// harmless are the options that concern only mount(8) and systemd, or that every mount of a portal has anyway.
var harmless = []string{"", "defaults", "rw", "auto", "noauto", "nofail", "_netdev", "nouser", "nosuid", "nodev", "exec", "async",
	"relatime", "noatime", "allow_other", "default_permissions"}

// ParseHelperArgs parses "SOURCE DIR [-sfnv] [-o OPTIONS] [-t TYPE]".
func ParseHelperArgs(args []string) (Request, error) {
	r := Request{Wait: time.Minute}
	var positional, options []string
	sloppy := false
	for i := 0; i < len(args); i++ {
		switch arg := args[i]; {
		case (arg == "-o" || arg == "-t") && i+1 < len(args):
			if i++; arg == "-o" {
				options = append(options, strings.Split(args[i], ",")...)
			}
		case !strings.HasPrefix(arg, "-"):
			positional = append(positional, arg)
		case strings.Trim(arg[1:], "sfnv") == "":
			sloppy, r.Fake = sloppy || strings.Contains(arg, "s"), r.Fake || strings.Contains(arg, "f")
		default:
			return r, fmt.Errorf("the flag %s is not supported", arg)
		}
	}
	if len(positional) != 2 {
		return r, errors.New("usage: mount -t " + Type + " " + SourcePrefix + "PORTAL DIR [-o data=DIR,wait=DURATION]")
	}
	r.Portal, r.Dir = strings.TrimPrefix(positional[0], SourcePrefix), positional[1]
	for _, option := range options {
		var err error
		switch key, value, _ := strings.Cut(option, "="); {
		case key == "data":
			r.Data = value
		case key == "wait":
			r.Wait, err = config.ParseDuration(value)
		case option == "no_open":
			r.NoOpen = true
		case key == "passthrough":
			err = r.Passthrough.UnmarshalText([]byte(value))
		case option == "stream":
			r.Stream = true
		case option == "ro":
			r.ReadOnly = true
		case !sloppy && !slices.Contains(harmless, key) && key != "comment" && !strings.HasPrefix(strings.ToLower(key), "x-"):
			err = errors.New("not supported; the options of spokefs are data, wait, ro, no_open, passthrough and stream")
		}
		if err != nil {
			return r, fmt.Errorf("mount option %q: %w", option, err)
		}
	}
	return r, nil
}
