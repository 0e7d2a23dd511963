package fsutil

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
)

// A restore opens nothing to anybody: it gives back no access that has been taken away since the snapshot, and what it takes out
// of a private directory stays private.

// narrowed returns a snapshot's inode with the permissions for its copy at a path.
func (r *restorer) narrowed(ctx context.Context, was fabric.Attr, to string) (fabric.Attr, error) {
	if was.Type == fabric.TypeSymlink {
		return was, nil
	}
	p, err := fabric.PermissionsOfCopy(ctx, r.fs, was)
	if len(Split(to)) == r.topDepth {
		for _, dir := range r.leftBehind {
			p = p.NarrowedTo(was.Type, dir.Entering())
		}
	}
	was.SetPermissions(p)
	return was, err
}

// keptClosed returns a snapshot's directory with the permissions that it may give to one that is there, whose own entries stay.
func (r *restorer) keptClosed(ctx context.Context, was, now fabric.Attr) fabric.Attr {
	p := was.Permissions()
	if was.Type != fabric.TypeDir || !p.Withdraws(was.Type, now.Permissions()) || r.isEmptyDir(ctx, now) {
		return was
	}
	was.SetPermissions(fabric.Permissions{UID: now.UID, GID: now.GID, Mode: p.Mode}.NarrowedTo(was.Type, p).NarrowedTo(was.Type, now.Permissions()))
	return was
}

// noteLeftBehind finds the directories that are above a restore's source, but not above its destination. along ends with the source.
func (r *restorer) noteLeftBehind(ctx context.Context, along []fabric.Attr, from, to []string) error {
	shared := 0
	for shared < min(len(from), len(to)) && from[shared] == to[shared] {
		shared++
	}
	r.topDepth = max(len(to), 1)
	dirs := along[:len(along)-1]
	if len(to) == 0 && len(from) > 0 { // the root keeps its own permissions
		dirs = along
	}
	for depth := len(from) - len(along); depth > shared; depth-- { // those above the snapshot's own directory, as they are now
		if a, err := statPath(ctx, r.fs, from[:depth]); err == nil {
			r.leftBehind = append(r.leftBehind, a.Permissions())
		} else if !isMissing(err) {
			return err
		}
	}
	for i, a := range dirs {
		if depth := len(from) - len(along) + 1 + i; depth <= shared {
			continue
		}
		p, err := fabric.PermissionsOfCopy(ctx, r.fs, a)
		if err != nil {
			return err
		}
		r.leftBehind = append(r.leftBehind, p)
	}
	return nil
}
