package main

import (
	"context"
	"fmt"
	"path"
	"reflect"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/spokefs/spokefs/fabric/system"
)

// apply sets the options of a portal: all of them, or with a command line only those that it has.
func (o *portalOptions) apply(p *system.Portal, line *kong.Context) error {
	protocols, err := parseProtocols(o.Protocols)
	if err != nil {
		return err
	}
	clients, err := parseClients(o.Clients)
	if err != nil {
		return err
	}
	parsed := map[string]any{
		"Path": path.Join("/", o.Path), "Protocols": protocols, "Clients": clients,
		"DurableAtSpoke": o.Durable == "spoke", "Prefetch": strings.ToLower(strings.TrimSpace(o.Prefetch)),
	}
	for field, value := range reflect.ValueOf(o).Elem().Fields() {
		if line != nil && !isGiven(line, value.Addr().Interface()) {
			continue
		}
		name := strings.Replace(field.Name, "Durable", "DurableAtSpoke", 1)
		if v, ok := parsed[name]; ok {
			value = reflect.ValueOf(v)
		}
		reflect.ValueOf(p).Elem().FieldByName(name).Set(value)
		if name == "Snapshot" { // the hub looks the name up again
			p.SnapshotRoot, p.SnapshotTaken = 0, 0
		}
	}
	return nil
}

// resolvePath makes --path a path in a portal's namespace. A plain path is one already, unless it exists on a mount.
func (o *portalOptions) resolvePath(ctx context.Context, t target, namespace string) (err error) {
	at, ok := parsePortalPath(o.Path)
	if !ok || !strings.Contains(o.Path, ":/") {
		name := physicalPath(o.Path, inPortal)
		if _, mounted := findMount(name); !mounted || o.Path == "/" || !existsLocally(o.Path) {
			return nil
		}
		if at, err = t.resolve(ctx, name, inNamespace); err != nil {
			return err
		}
		notef("%s is on a mount, so it stands for %s", o.Path, at.String())
	}
	if at.portal != "" && at.portal != namespace {
		return fmt.Errorf("--path is in the namespace %s, but the portal exports %s", at.portal, namespace)
	}
	o.Path = at.path
	return nil
}
