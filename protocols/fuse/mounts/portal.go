package mounts

import (
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/internal/mountinfo"
)

// Place is what a path on a mount of spokefs shows.
type Place struct {
	Portal, Path string
	// Top is the uppermost directory of the portal that the mount shows, as a path of this machine.
	Top string
	// Whole is false if the mount shows only a subdirectory of the portal.
	Whole bool
}

// PortalAt finds what an absolute path without symbolic links shows on a FUSE mount. It goes by the kernel's table and
// not by the spoke's, because a container sees a mount under another name, and perhaps only a part of it.
func PortalAt(table, name string) (_ Place, ok bool) {
	e, rel := mountOf(table, name)
	if e.Type != Type {
		return Place{}, false
	}
	return Place{Portal: strings.TrimPrefix(e.Source, SourcePrefix), Path: path.Join(e.Root, rel), Top: e.Dir, Whole: e.Root == "/"}, true
}

// greeting is a name that only a server of spokefs has in every directory. It begins a call, as docs/internals/formats/plan.md
// describes. Its ID is fixed, so that all commands of a user share one call.
const greeting = ".spokefs-call-00000000000000000000000000000000"

// NFSPortalAt is PortalAt for an NFS mount. The table does not tell spokefs from other servers, so it looks at the mount.
func NFSPortalAt(table, name string) (_ Place, ok bool) {
	e, rel := mountOf(table, name)
	_, export, found := strings.Cut(e.Source, ":/")
	if !found || e.Type != "nfs" && e.Type != "nfs4" {
		return Place{}, false
	}
	export = path.Join("/", export, e.Root)
	portal, below, _ := strings.Cut(path.Join(export, rel)[1:], "/")
	dir := e.Dir
	if export == "/" { // version 4 lists the portals there, and version 3 shows the only one without naming it
		dir = filepath.Join(dir, portal)
	}
	if portal == "" || export == "/" && e.Type == "nfs" {
		return Place{}, false
	}
	if _, err := os.Lstat(filepath.Join(dir, greeting)); err != nil {
		return Place{}, false
	}
	return Place{Portal: portal, Path: "/" + below, Top: dir, Whole: path.Dir(export) == "/"}, true
}

// mountOf returns the mount that a path is on, or zero, and the path below it.
func mountOf(table, name string) (_ mountinfo.Mount, rel string) {
	var root mountinfo.Mount
	for _, e := range slices.Backward(mountinfo.Parse(table)) { // a later mount covers the earlier ones
		rel, err := filepath.Rel(e.Dir, name)
		switch {
		case err != nil || !filepath.IsLocal(rel):
		case e.Dir != "/":
			return e, rel
		case root.Dir == "": // the root may be listed after the mounts on it
			root = e
		}
	}
	return root, strings.TrimPrefix(name, "/")
}
