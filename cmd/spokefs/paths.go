package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/host/mounts"
)

// All commands take a path in the same forms: NAME:/PATH, NAME for its root, a path on a mount, or /PATH if there is
// only one namespace. NAME is a portal for the commands that go through one, and otherwise a namespace.

// portalPath is a path in a portal or in a namespace.
type portalPath struct {
	portal, path string
	local        string // where this machine shows it, if it was given as a path on a mount
}

func (p portalPath) String() string { return p.portal + ":" + p.path }

// parsePortalPath splits "NAME:/path". ok is false for any other form.
func parsePortalPath(s string) (p portalPath, ok bool) {
	portal, rest, found := strings.Cut(s, ":")
	if !found || strings.Contains(portal, "/") {
		return portalPath{}, false
	}
	return portalPath{portal: portal, path: path.Join("/", rest)}, true
}

// pathRule says how a command resolves its path.
type pathRule uint8

const (
	inPortal    pathRule = 0
	inNamespace pathRule = 1 << iota
	// noFollow leaves the last name of a path on a mount alone: it may be a symbolic link, or a held file, which blocks.
	noFollow
	// offline leaves the only namespace unnamed, for a command that must work while no node runs.
	offline
)

// resolve returns the place that a path argument names.
func (t target) resolve(ctx context.Context, text string, rule pathRule) (portalPath, error) {
	if text == "" {
		return portalPath{}, errors.New("the path is empty; write it as NAMESPACE:/PATH")
	}
	complete := t.orOnlyNamespace
	if rule&offline != 0 {
		complete = func(_ context.Context, p portalPath) (portalPath, error) { return p, nil }
	}
	if p, ok := parsePortalPath(text); ok {
		return complete(ctx, p)
	}
	p, mounted := onLocalMount(text, rule)
	if isName := !strings.Contains(text, "/") && text != "." && text != ".."; isName {
		if mounted = mounted && existsLocally(text); mounted && rule&inNamespace != 0 {
			names, _ := t.listNamespaces(ctx) // toNamespace reports a hub that cannot be reached
			mounted = !slices.Contains(names, text)
		}
		if !mounted {
			return portalPath{portal: text, path: "/"}, nil
		}
	}
	if !mounted && text != "/" {
		p, mounted = t.onNodesMount(ctx, text, rule)
	}
	switch {
	case mounted && rule&inNamespace != 0:
		return t.toNamespace(ctx, p)
	case mounted:
		return p, nil
	case text != "/" && (!path.IsAbs(text) || existsLocally(text)): // a local file must not be taken for another
		return p, fmt.Errorf("%q is not on a mount of spokefs; for a path in a namespace, write NAMESPACE:/PATH", text)
	}
	return complete(ctx, portalPath{path: path.Clean(text)})
}

// namespaceOf returns the namespace that a path argument is in.
func (t target) namespaceOf(ctx context.Context, text string) (string, error) {
	p, err := t.resolve(ctx, text, inNamespace)
	return p.portal, err
}

// namespaceArg is the argument of the commands that are about a whole namespace.
type namespaceArg struct {
	target
	Namespace string `arg:"" optional:"" default:"/" help:"The namespace, or any path in it. It may be left out if there is only one."`
}

// resolveNamespace replaces the argument with the namespace's name.
func (a *namespaceArg) resolveNamespace(ctx context.Context) (err error) {
	a.Namespace, err = a.namespaceOf(ctx, a.Namespace)
	return err
}

// namespaceBefore resolves the first of two arguments. If only one was given, it becomes the second, which what
// describes, and the only namespace is meant.
func (t target) namespaceBefore(ctx context.Context, first string, second *string, what string) (portalPath, error) {
	if *second != "" {
		return t.resolve(ctx, first, inNamespace)
	}
	names, err := t.listNamespaces(ctx)
	if err != nil {
		return portalPath{}, err
	}
	if slices.Contains(names, first) || strings.Contains(first, ":") || first == "." || path.IsAbs(first) ||
		strings.Contains(first, "/") && existsLocally(first) {
		return portalPath{}, fmt.Errorf("give %s after %q", what, first)
	}
	*second = first
	return t.resolve(ctx, "/", inNamespace)
}

func existsLocally(name string) bool {
	_, err := os.Lstat(name)
	return err == nil
}

// physicalPath makes a path absolute, and resolves the symbolic links in the part of it that exists.
func physicalPath(name string, rule pathRule) string {
	if abs, err := filepath.Abs(name); err == nil {
		name = abs
	}
	if rule&noFollow == 0 {
		if resolved, err := filepath.EvalSymlinks(name); err == nil {
			return resolved
		}
	}
	if dir := filepath.Dir(name); dir != name {
		return filepath.Join(physicalPath(dir, inPortal), filepath.Base(name))
	}
	return name
}

// onLocalMount looks a path up in the kernel's table of mounts.
func onLocalMount(name string, rule pathRule) (portalPath, bool) {
	table, _ := os.ReadFile("/proc/self/mountinfo") // a system without it has no mounts of ours
	name = physicalPath(name, rule)
	portal, below, ok := mounts.PortalAt(string(table), name)
	if !ok {
		portal, below, ok = mounts.NFSPortalAt(string(table), name)
	}
	return portalPath{portal, below, name}, ok
}

// onNodesMount looks a path up among the mounts of the node, which may be on another machine.
func (t target) onNodesMount(ctx context.Context, name string, rule pathRule) (portalPath, bool) {
	status, _ := t.spokeNode().Status(ctx)                // the command itself reports a node that cannot be reached
	for _, e := range slices.Backward(status.Endpoints) { // a later mount may cover an earlier one
		if e.Protocol != "fuse" {
			continue
		}
		if rel, err := filepath.Rel(physicalPath(e.Address, inPortal), physicalPath(name, rule)); err == nil && filepath.IsLocal(rel) {
			return portalPath{portal: strings.TrimPrefix(e.Note, "portal "), path: path.Join("/", rel)}, true
		}
	}
	return portalPath{}, false
}

// toNamespace converts a path in a portal.
func (t target) toNamespace(ctx context.Context, p portalPath) (portalPath, error) {
	all, err := t.node().Portals(ctx)
	i := slices.IndexFunc(all, func(x system.Portal) bool { return x.Name == p.portal })
	switch {
	case err != nil:
		return p, err
	case i < 0:
		return p, fmt.Errorf("the mount shows the portal %q, which this hub does not have; write the path as NAMESPACE:/PATH", p.portal)
	case all[i].Snapshot != "":
		return p, fmt.Errorf("the mount shows the snapshot %q; for the live files, write %s:/PATH", all[i].Snapshot, all[i].Namespace)
	}
	return portalPath{all[i].Namespace, path.Join("/", all[i].Path, p.path), p.local}, nil
}

// orOnlyNamespace completes a path that names no namespace.
func (t target) orOnlyNamespace(ctx context.Context, p portalPath) (portalPath, error) {
	if p.portal != "" {
		return p, nil
	}
	names, err := t.listNamespaces(ctx)
	switch {
	case err != nil:
		return p, err
	case len(names) == 0:
		return p, errors.New("there is no namespace; 'spokefs namespace create' makes one")
	case len(names) > 1:
		return p, fmt.Errorf("there are %d namespaces, so name one, as in %s:%s; 'spokefs status' lists them", len(names), names[0], p.path)
	}
	p.portal = names[0]
	return p, nil
}

// listNamespaces returns those that the caller can see at a hub, or that a spoke serves.
func (t target) listNamespaces(ctx context.Context) ([]string, error) {
	status, err := t.node().Status(ctx)
	if err != nil || status.Role == "spoke" {
		return each(status.Namespaces, func(n admin.Namespace) string { return n.Name }), err
	}
	all, err := t.node().Namespaces(ctx)
	return each(all, func(n admin.NamespaceInfo) string { return n.Name }), err
}
