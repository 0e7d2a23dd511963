package spoke

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// Under stale-ok, reads after the end of the lease are answered from what was cached at that moment. Changes, and reads
// of anything else, wait as usual.

// Stale implements fabric.Portal.
func (p *portal) Stale() (age time.Duration, ok bool) {
	limit := p.current().StaleOK
	if limit <= 0 {
		return 0, false
	}
	age, ok = p.Lapsed()
	return age, ok && age < limit
}

// mayBeStale reports whether the request is to be answered from the lapsed cache now.
func (r resolver) mayBeStale() bool {
	if r.stale == nil {
		return false
	}
	_, ok := r.stale.Stale()
	return ok
}

// validAtLapse reports whether a right was usable up to the end of the lease.
func (m *metaCache) validAtLapse(ino fabric.Ino, r rights.Right) bool {
	return m.sess.rights.Valid(m.sess.rights.Until().Add(-time.Nanosecond), ino, r)
}

// stateAtLapse returns an inode as it was at the end of the lease. It may be Partial.
func (m *metaCache) stateAtLapse(ino fabric.Ino) (state namespace.Inode, ok bool) {
	n := m.inodes[ino]
	if n == nil || !n.servable() || !m.validAtLapse(ino, rights.R) {
		return state, false
	}
	m.touch(n) // a catalogue goes on adding inodes, which must not evict its snapshot's header
	state = n.state
	state.Attr = m.attrOf(n)
	return state, true
}

// staleInodes answers in place of Hub.Acquire, or returns nil if that is not allowed or possible.
func (r resolver) staleInodes(wants []rights.Want) (all []namespace.Inode) {
	s := r.s
	if !r.mayBeStale() {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, w := range wants {
		state, ok := s.meta.stateAtLapse(w.Ino)
		if !ok {
			return nil
		}
		all = append(all, state)
	}
	return all
}

// stalePath answers in place of Hub.Lookup, or returns nil if that is not allowed or possible.
func (r resolver) stalePath(dir fabric.Ino, path []string) []namespace.Found {
	s := r.s
	if !r.mayBeStale() {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	at, ok := s.meta.stateAtLapse(dir)
	found := []namespace.Found{{Inode: at}}
	for ; ok && len(path) > 0 && at.Type == fabric.TypeDir; path = path[1:] {
		d := s.meta.dirs[at.Ino]
		if d == nil || !s.meta.validAtLapse(at.Ino, rights.D) {
			return nil
		}
		e, known := d.entries[path[0]]
		f := namespace.Found{Dir: at.Ino, Name: path[0], Cookie: e.cookie}
		if ok = known || d.complete; e.ino != 0 {
			f.Inode, ok = s.meta.stateAtLapse(e.ino)
		}
		found = append(found, f)
		at = f.Inode
	}
	if !ok {
		return nil
	}
	return found
}

// staleListing answers in place of Hub.List, or returns nil if that is not allowed or possible.
func (r resolver) staleListing(dir fabric.Ino, from fabric.Pos) *listing {
	s := r.s
	if !r.mayBeStale() {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.meta.dirs[dir]
	if d == nil || !d.complete || !s.meta.validAtLapse(dir, rights.D) {
		return nil
	}
	return &listing{r: r, dir: dir, pos: from, whole: d.copyOfEntries(from.ByName), eof: true}
}
