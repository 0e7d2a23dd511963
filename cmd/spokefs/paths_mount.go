package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/protocols/fuse/mounts"
)

func existsLocally(name string) bool {
	_, err := os.Lstat(name)
	return err == nil
}

func isLocalLink(name string) bool {
	info, err := os.Lstat(strings.TrimRight(name, "/"))
	return err == nil && info.Mode()&fs.ModeSymlink != 0
}

// physicalPath makes a path absolute, and resolves the symbolic links in the part of it that exists. Without follow, it
// does not touch the last name, even before a slash: that may be a link, or a held file, which blocks.
func physicalPath(name string, rule pathRule) string {
	if !filepath.IsAbs(name) {
		dir, _ := os.Getwd()    // without one, the path is on no mount
		name = dir + "/" + name // filepath.Join would drop a link before ".."
	}
	dir, last := filepath.Split(strings.TrimRight(name, "/"))
	if last == "" {
		return "/"
	}
	if rule&follow != 0 {
		if resolved, err := filepath.EvalSymlinks(name); err == nil {
			return resolved
		}
	}
	return filepath.Join(physicalPath(dir, follow), last)
}

// findMount looks a physical path up in the kernel's table of mounts.
func findMount(name string) (mounts.Place, bool) {
	table, _ := os.ReadFile("/proc/self/mountinfo") // a system without it has no mounts of ours
	if at, ok := mounts.PortalAt(string(table), name); ok {
		return at, true
	}
	return mounts.NFSPortalAt(string(table), name)
}

// onLocalMount converts a path on a mount of this machine. It fails if the command's node would find other files there.
func (t target) onLocalMount(ctx context.Context, text string, rule pathRule) (_ portalPath, mounted bool, _ error) {
	name := physicalPath(text, rule)
	at, mounted := findMount(name)
	if !mounted {
		return portalPath{}, false, nil
	}
	p := portalPath{at.Portal, at.Path, name}
	if i := strings.LastIndex(text+"/", "/../"); i >= 0 {
		if _, err := os.Stat(text[:i] + "/.."); err != nil { // physicalPath has dropped the name that is missing
			return p, true, err
		}
	}
	status, err := t.nodeFor(rule).Status(ctx)
	if err != nil {
		return p, true, err
	}
	asking, cancel := context.WithTimeout(ctx, originWait)
	defer cancel()
	origin, err := at.AskOrigin(asking)
	if err := checkMount(at, origin, err, &status, localMachine()); err != nil {
		return p, true, fmt.Errorf("%s: %w", text, err)
	}
	if rule&atSpoke != 0 && t.Node == "" && isHubWithoutMounts(&status) {
		return p, true, fmt.Errorf("%s is on a spoke's mount, but the command would act on the hub's own cache; "+
			"choose the spoke with --socket or --node", text)
	}
	return p, true, nil
}

func isHubWithoutMounts(node *admin.Status) bool {
	servesMounts := slices.ContainsFunc(node.Endpoints, func(e admin.Endpoint) bool { return e.Protocol == "fuse" || e.Protocol == "nfs" })
	return node.Role != "spoke" && !servesMounts
}

// originWait is how long a mount may take to say where it comes from. It does not answer while its root is held.
const originWait = 10 * time.Second

func localMachine() string {
	name, _ := os.Hostname() // without one, no node counts as local
	return name
}

// checkMount returns an error unless a path in the mount's portal means the same at a node as on the mount. unanswered is the
// error of asking for the origin.
func checkMount(at mounts.Place, origin mounts.Origin, unanswered error, node *admin.Status, machine string) error {
	const remedy = "if you mean the files at that node, write the path as NAME:/PATH"
	serves := slices.ContainsFunc(node.Endpoints, func(e admin.Endpoint) bool {
		return e.Protocol == "fuse" && e.Address == at.Top && e.Note == "portal "+at.Portal
	})
	cannotAnswer := errors.Is(unanswered, mounts.ErrNoOrigin) || errors.Is(unanswered, syscall.ESTALE) // its root was removed
	switch {
	case cannotAnswer && serves && node.Machine == machine:
		return nil
	case unanswered != nil:
		return fmt.Errorf("cannot tell whether node %s has the files of the mount (%w); %s", node.Node, unanswered, remedy)
	case !slices.ContainsFunc(node.Namespaces, func(n admin.Namespace) bool { return n.ID == origin.Namespace }):
		return fmt.Errorf("the mount is of another hub, or of a namespace that node %s does not show you; "+
			"choose the mount's hub with --context or --socket", node.Node)
	case origin.Displaced:
		return fmt.Errorf("the mount shows a directory that portal %s no longer exports; mount it again, or %s", at.Portal, remedy)
	}
	return nil
}

// onNodesMount looks a path up among the mounts of the node, which may be on another machine.
func (t target) onNodesMount(ctx context.Context, name string, rule pathRule) (portalPath, bool) {
	status, _ := t.spokeNode().Status(ctx)                // the command itself reports a node that cannot be reached
	for _, e := range slices.Backward(status.Endpoints) { // a later mount may cover an earlier one
		if e.Protocol != "fuse" {
			continue
		}
		if rel, err := filepath.Rel(physicalPath(e.Address, follow), physicalPath(name, rule)); err == nil && filepath.IsLocal(rel) {
			return portalPath{portal: strings.TrimPrefix(e.Note, "portal "), path: path.Join("/", rel)}, true
		}
	}
	return portalPath{}, false
}
