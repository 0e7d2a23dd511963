package spoke

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// A deferred op that waits for an upload holds up only the requests that touch what it changes. This file decides which those are.

// before returns the newest op that must reach the hub before a request about some inodes.
func (q *opQueue) before(inos ...fabric.Ino) uint64 {
	seq := max(q.unhindered(), q.inherited) // an inherited op may be parked, which changes other inodes
	for _, ino := range inos {
		seq = max(seq, q.lastOf[ino])
	}
	return seq
}

// beforeCommand is before for a command. If it is unknown what the command touches, it follows all ops.
func (s *coherentState) beforeCommand(ops []namespace.Op, t *flight) uint64 {
	inos := slices.Clone(t.attrs)
	for _, op := range ops {
		switch op := op.(type) {
		case *namespace.Make:
			inos = append(inos, op.Dir)
		case *namespace.Lock:
			inos = append(inos, op.Ino)
		case *namespace.Unlock:
			inos = append(inos, op.Ino)
		case *namespace.CacheLock:
			inos = append(inos, op.Ino)
		case *namespace.NextCookie:
			inos = append(inos, op.Dir)
		case *namespace.Ordered, *namespace.Reserve:
		default:
			if len(namespace.Subjects(op)) == 0 {
				return s.deferred.tail
			}
		}
	}
	for _, at := range t.names {
		inos = append(inos, at.dir)
		d := s.meta.dir(at.dir)
		if t.unlinks > 0 && (d == nil || !d.complete && d.entries[at.name] == entry{}) {
			return s.deferred.tail
		}
	}
	return s.deferred.before(inos...)
}

// currentHub reads from the hub, and hides that the hub lacks some deferred ops.
type currentHub struct {
	s  *coherentState
	ss *session
}

// read calls ask, which returns the attributes in its reply, once the hub has the deferred ops of some inodes. If the reply has
// other inodes that deferred ops change, it asks again after those.
func (h currentHub) read(ctx context.Context, inos []fabric.Ino, ask func() ([]*fabric.Attr, error)) error {
	s := h.s
	s.mu.Lock()
	tail := s.deferred.tail
	err := s.awaitDeferredLocked(ctx, s.deferred.before(inos...))
	overtakes := s.deferred.done < tail
	s.mu.Unlock()
	if err != nil {
		return err
	}
	reply, err := ask()
	if err != nil || !overtakes {
		return err
	}
	s.mu.Lock()
	behind := slices.ContainsFunc(reply, func(a *fabric.Attr) bool {
		return s.deferred.lastOf[a.Ino] != 0 || a.Iver < h.ss.ivers.newest(a.Ino)
	})
	s.mu.Unlock()
	if !behind {
		return nil
	}
	if err := s.awaitDeferredUpTo(ctx, tail); err != nil {
		return err
	}
	_, err = ask()
	return err
}

// Acquire is Hub.Acquire.
func (h currentHub) Acquire(ctx context.Context, wants []rights.Want) (grants []rights.Grant, states []namespace.Inode, err error) {
	inos := make([]fabric.Ino, len(wants))
	for i, w := range wants {
		inos[i] = w.Ino
	}
	err = h.read(ctx, inos, func() (_ []*fabric.Attr, err error) {
		grants, states, err = h.ss.link.Hub.Acquire(ctx, wants)
		return nil, err
	})
	return grants, states, err
}

// Lookup is Hub.Lookup.
func (h currentHub) Lookup(
	ctx context.Context, dir fabric.Ino, path []string, want int,
) (grants []rights.Grant, found []namespace.Found, err error) {
	err = h.read(ctx, []fabric.Ino{dir}, func() (reply []*fabric.Attr, err error) {
		grants, found, err = h.ss.link.Hub.Lookup(ctx, dir, path, want)
		for i := range found {
			reply = append(reply, &found[i].Inode.Attr)
		}
		return reply, err
	})
	return grants, found, err
}

// List is Hub.List.
func (h currentHub) List(
	ctx context.Context, dir fabric.Ino, from fabric.Pos, n int,
) (grants []rights.Grant, page []namespace.Dirent, eof bool, err error) {
	err = h.read(ctx, []fabric.Ino{dir}, func() (reply []*fabric.Attr, err error) {
		grants, page, eof, err = h.ss.link.Hub.List(ctx, dir, from, n)
		for i := range page {
			reply = append(reply, &page[i].Inode.Attr)
		}
		return reply, err
	})
	return grants, page, eof, err
}
