package treecopy

import (
	"io/fs"
	"syscall"

	"github.com/spokefs/spokefs/fabric"
)

// A copy has the mode of its source, without setuid and setgid. A directory that is there already keeps its own, since others
// may use it. If it is wider than its source, the entries that are copied into it take over what the source would have kept out.

// limit is what a directory's entries are narrowed to. The zero value narrows nothing.
type limit struct{ dir *fabric.Permissions }

// limitBelow returns the limit for the entries of a source directory that is copied into an existing one.
func limitBelow(source, existing fabric.Permissions) limit {
	if existing.Entering().IsWithin(source.Entering()) {
		return limit{}
	}
	return limit{new(source.Entering())}
}

// apply returns the permissions for the copy of an entry.
func (l limit) apply(t fabric.Type, source fabric.Permissions) fabric.Permissions {
	source.Mode &^= fabric.ModeSetuid | fabric.ModeSetgid
	if l.dir == nil {
		return source
	}
	return source.NarrowedTo(t, *l.dir)
}

func permissionsOf(info fs.FileInfo) fabric.Permissions {
	st := info.Sys().(*syscall.Stat_t)
	return fabric.Permissions{UID: st.Uid, GID: st.Gid, Mode: uint16(st.Mode) & fabric.ModeAll}
}
