// Package vfs lies between NFS and the file system, and has what versions 3 and 4 share: who may use a portal, which files
// stay open between calls, and which status an error gets.
package vfs

import (
	"context"
	"log/slog"
	"slices"

	"github.com/spokefs/spokefs/fabric"
)

// Exports decides which portals a client may use, and as which user.
type Exports struct {
	Portals fabric.Portals
	Stale   StaleMounts
	groups  *groupCache // nil if the groups in calls are believed
	roots   *roots      // nil if a removed root stays stale
}

// NewExports returns the exports of some portals. groups may be nil.
func NewExports(portals fabric.Portals, groups groupSource, log *slog.Logger) *Exports {
	return &Exports{Portals: portals, groups: newGroupCache(groups, log)}
}

// FollowRestoredRoots makes mounts come back with their portal's directory. It must precede the first call. node may be nil.
func (e *Exports) FollowRestoredRoots(node RootNode, log *slog.Logger) {
	e.roots = loadRoots(node, log)
}

// Resolve finds what a handle names and checks that this client may use its portal.
func (e *Exports) Resolve(ctx context.Context, r *Request, h []byte) (o Object, err error) {
	o.Portal, o.Ino, err = e.Portals.Resolve(h)
	r.Portal, r.Ino = o.Portal, o.Ino
	if code := fabric.CodeOf(err); o.Portal != nil && (code == fabric.NotExist || code == fabric.NotDir) { // the portal's directory
		e.Stale.noteStale(r)
	}
	if err != nil {
		return o, err
	}
	o, err = e.Admit(r, o.Portal, o.Ino)
	if err != nil {
		return o, err
	}
	err = e.roots.follow(ctx, fabric.Handle(h), &o)
	r.Ino = o.Ino
	r.onRoot = o.Ino == o.FS.Root()
	return o, err
}

// Admit checks that this client may use a portal, and returns the caller's view of an inode in it.
func (e *Exports) Admit(r *Request, p fabric.Portal, ino fabric.Ino) (o Object, err error) {
	r.Portal, r.Ino = p, ino
	o = Object{Portal: p, Ino: ino, Policy: p.Policy()}
	if !r.Admitted(&o.Policy) {
		return o, r.Refuse(o.Portal, "/")
	}
	if o.Who, err = e.caller(r, &o); err != nil {
		return o, err
	}
	o.Who.Commit = fabric.CommitReply
	if r.NonIdempotent {
		o.Who.Op = r.key(o.Portal)
	}
	if o.Policy.Audit {
		o.Who.Origin = new(r.origin())
	}
	o.FS = o.Portal.As(o.Who)
	o.FSID = o.Portal.ID()
	r.onRoot = ino == o.FS.Root()
	if r.onRoot {
		e.Stale.NoteRoot(p, ino)
	}
	return o, nil
}

// Exported returns the portals that can be mounted now.
func (e *Exports) Exported() (all []fabric.Portal) {
	for _, name := range e.Portals.Names() {
		p, err := e.Portals.Portal(name)
		if err != nil {
			continue // its directory is not there yet
		}
		if protocols := p.Policy().Protocols; len(protocols) == 0 || slices.Contains(protocols, "nfs") {
			all = append(all, p)
		}
	}
	return all
}
