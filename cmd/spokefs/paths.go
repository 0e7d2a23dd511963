package main

import (
	"context"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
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
	// follow resolves a last symbolic link on a mount, as ls and cat do. It is only for commands that change nothing at the hub.
	follow
	// offline leaves the only namespace unnamed, for a command that must work while no node runs.
	offline
	// atSpoke is for the commands that talk to spokeNode.
	atSpoke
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
	written := func(p portalPath, below string) (portalPath, error) {
		p, err := complete(ctx, p)
		if err != nil || rule&(follow|offline) != 0 {
			return p, err
		}
		return p, t.checkDotDots(ctx, p.portal, below, rule)
	}
	if p, ok := parsePortalPath(text); ok {
		if err := checkBelowRoot(text); err != nil {
			return p, err
		}
		_, below, _ := strings.Cut(text, ":")
		return written(p, below)
	}
	if t.isName(ctx, text, rule) {
		return portalPath{portal: text, path: "/"}, nil
	}
	p, mounted, err := t.onLocalMount(ctx, text, rule)
	if err != nil {
		return p, err
	}
	if !mounted && text != "/" {
		p, mounted = t.onNodesMount(ctx, text, rule)
	}
	switch {
	case mounted && rule&inNamespace != 0:
		return t.toNamespace(ctx, p)
	case mounted:
		return p, nil
	case rule&follow == 0 && isLocalLink(text):
		return p, fmt.Errorf("%q is a symbolic link, which this command does not follow: name its target", text)
	case text != "/" && (!path.IsAbs(text) || existsLocally(text)): // a local file must not be taken for another
		return p, fmt.Errorf("%q is not on a mount of spokefs; for a path in a namespace, write NAMESPACE:/PATH", text)
	}
	return written(portalPath{path: path.Clean(text)}, text)
}

// checkDotDots refuses a path in a portal unless each ".." follows a directory. Cleaning the path would drop a link or a
// mistyped name with its "..", and the command would change other files than the same path on a mount names.
func (t target) checkDotDots(ctx context.Context, portal, below string, rule pathRule) error {
	dir := "/"
	for name := range strings.SplitSeq(below, "/") {
		if name == ".." && !t.isDirectory(ctx, portalPath{portal: portal, path: dir}, rule) {
			return fmt.Errorf("cannot leave %s:%s by '..', because no such directory was found; name the path without '..'", portal, dir)
		}
		dir = path.Join(dir, name)
	}
	return nil
}

// isDirectory reports whether the node shows a directory, other than the root, at a path.
func (t target) isDirectory(ctx context.Context, p portalPath, rule pathRule) bool {
	name := path.Base(p.path)
	found, _ := t.nodeFor(rule).ListPage(ctx, p.portal, path.Dir(p.path), name, 1)
	return len(found) == 1 && found[0].Name == name && found[0].Attr.Type == fabric.TypeDir
}

// checkBelowRoot refuses a NAME:/PATH whose ".." would leave NAME. Cleaning the path would drop that "..".
func checkBelowRoot(text string) error {
	_, below, _ := strings.Cut(text, ":")
	if !filepath.IsLocal("./" + below) {
		return fmt.Errorf("%q leads above the root", text)
	}
	return nil
}

// isName reports whether an argument is the bare name of a portal or a namespace, and not a file in the working directory.
func (t target) isName(ctx context.Context, text string, rule pathRule) bool {
	if strings.Contains(text, "/") || text == "." || text == ".." {
		return false
	}
	if _, mounted := findMount(physicalPath(text, rule)); !mounted {
		return true
	}
	if rule&inNamespace != 0 {
		names, _ := t.listNamespaces(ctx) // toNamespace reports a hub that cannot be reached
		return !existsLocally(text) || slices.Contains(names, text)
	}
	if existsLocally(text) {
		return false
	}
	status, err := t.nodeFor(rule).Status(ctx) // the file may have been removed, and be about to be restored
	return err != nil || slices.Contains(status.Portals, text)
}

// nodeFor returns the node that a command with that rule talks to.
func (t target) nodeFor(rule pathRule) *admin.Client {
	if rule&atSpoke != 0 {
		return t.spokeNode()
	}
	return t.node()
}

// namespaceAround returns the namespace that a path argument is in, for a command that changes no file and no setting.
func (t target) namespaceAround(ctx context.Context, text string, rule pathRule) (string, error) {
	p, err := t.resolve(ctx, text, rule|inNamespace|follow)
	if err == nil && p.path != "/" {
		notef("this is about all of the namespace, not only %s", p.String())
	}
	return p.portal, err
}

// wholeNamespace returns the namespace that a path argument names, for a command that changes all of it.
func (t target) wholeNamespace(ctx context.Context, text string) (string, error) {
	p, err := t.resolve(ctx, text, inNamespace)
	if err != nil {
		return "", err
	}
	return p.portal, p.checkWhole()
}

// checkWhole refuses a path below the root of its namespace.
func (p portalPath) checkWhole() error {
	if p.path == "/" {
		return nil
	}
	return fmt.Errorf("this changes a whole namespace, and cannot be limited to %s; if you mean all of it, write %s", p.path, p.portal)
}

// namespaceArg is the argument of the commands that show or check a whole namespace.
type namespaceArg struct {
	target
	Namespace string `arg:"" optional:"" default:"/" help:"The namespace, or any path in it. It may be left out if there is only one."`
}

// resolveNamespace replaces the argument with the namespace's name.
func (a *namespaceArg) resolveNamespace(ctx context.Context) (err error) {
	a.Namespace, err = a.namespaceAround(ctx, a.Namespace, inNamespace)
	return err
}

// wholeNamespaceArg is the argument of the commands that change a whole namespace.
type wholeNamespaceArg struct {
	target
	Namespace string `arg:"" optional:"" default:"/" help:"The namespace, or its root on a mount. It may be left out if there is only one."`
}

// resolveNamespace replaces the argument with the namespace's name.
func (a *wholeNamespaceArg) resolveNamespace(ctx context.Context) (err error) {
	a.Namespace, err = a.wholeNamespace(ctx, a.Namespace)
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
