package spoke

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// This file is stale-ok (1.6): after the lease has lapsed, what a reader would ask of the hub is answered from
// what was held at that moment, without a right. Changes, and reads of anything else, wait as they always do.

// Stale implements fabric.Portal.
func (p *portal) Stale() (age time.Duration, ok bool) {
	if p.policy.StaleOK <= 0 {
		return 0, false
	}
	age, ok = p.Lapsed()
	return age, ok && age < p.policy.StaleOK
}

// staleKey is that of the portal in the context of a call that may be answered with what is stale.
type staleKey struct{}

// reading is bounded for a call that changes nothing.
func (v *view) reading(ctx context.Context) (context.Context, func()) {
	if v.p.policy.StaleOK > 0 {
		ctx = context.WithValue(ctx, staleKey{}, v.p)
	}
	return v.bounded(ctx)
}

// strict is the context of a call that only the hub can answer.
func strict(ctx context.Context) context.Context { return context.WithValue(ctx, staleKey{}, nil) }

// mayBeStale says whether a call is to be answered with what is stale now.
func mayBeStale(ctx context.Context) bool {
	p, ok := ctx.Value(staleKey{}).(*portal)
	if ok {
		_, ok = p.Stale()
	}
	return ok
}

// lastHeld says whether a right was usable up to the end of the lease. mu is held.
func (s *Spoke) lastHeld(ino fabric.Ino, r rights.Right) bool {
	return s.sess.held.Valid(s.sess.held.Until().Add(-time.Nanosecond), ino, r)
}

// lastKnown gives an inode as it was at the end of the lease; it may be Partial. mu is held.
func (s *Spoke) lastKnown(ino fabric.Ino) (state namespace.Inode, ok bool) {
	n := s.inodes[ino]
	if n == nil || !n.alive() || !s.lastHeld(ino, rights.R) {
		return state, false
	}
	state = n.state
	state.Attr = s.attrOf(n)
	return state, true
}

// staleInodes stands in for Hub.Acquire; nil if it may not or cannot.
func (s *Spoke) staleInodes(ctx context.Context, wants []rights.Want) (all []namespace.Inode) {
	if !mayBeStale(ctx) {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, w := range wants {
		state, ok := s.lastKnown(w.Ino)
		if !ok {
			return nil
		}
		all = append(all, state)
	}
	return all
}

// stalePath stands in for Hub.Lookup; nil if it may not or cannot.
func (s *Spoke) stalePath(ctx context.Context, dir fabric.Ino, path []string) []namespace.Found {
	if !mayBeStale(ctx) {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	at, ok := s.lastKnown(dir)
	found := []namespace.Found{{Inode: at}}
	for ; ok && len(path) > 0 && at.Type == fabric.TypeDir; path = path[1:] {
		d := s.dirs[at.Ino]
		if d == nil || !s.lastHeld(at.Ino, rights.D) {
			return nil
		}
		e, known := d.entries[path[0]]
		f := namespace.Found{Dir: at.Ino, Name: path[0], Cookie: e.cookie}
		if ok = known || d.complete; e.ino != 0 {
			f.Inode, ok = s.lastKnown(e.ino)
		}
		found, at = append(found, f), f.Inode
	}
	if !ok {
		return nil
	}
	return found
}

// staleListing stands in for Hub.List; nil if it may not or cannot.
func (s *Spoke) staleListing(ctx context.Context, dir fabric.Ino, from fabric.Pos) *listing {
	if !mayBeStale(ctx) {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.dirs[dir]
	if d == nil || !d.complete || !s.lastHeld(dir, rights.D) {
		return nil
	}
	return &listing{s: s, dir: dir, known: d.after(from), eof: true}
}
