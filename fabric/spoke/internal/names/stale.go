package names

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// Under stale-ok, reads after the end of the lease are answered from what was cached at that moment. Changes, and reads
// of anything else, wait as usual.

// validAtLapse reports whether a right was usable up to the end of the lease.
func (t *Table) validAtLapse(ino fabric.Ino, r rights.Right) bool {
	return t.sess.Rights.Valid(t.sess.Rights.Until().Add(-time.Nanosecond), ino, r)
}

// stateAtLapse returns an inode as it was at the end of the lease. It may be Partial.
func (t *Table) stateAtLapse(ino fabric.Ino) (state namespace.Inode, ok bool) {
	n := t.inodes[ino]
	if !n.IsServable() || !t.validAtLapse(ino, rights.R) {
		return state, false
	}
	t.Touch(n) // a catalogue goes on adding inodes, which must not evict its snapshot's header
	state = n.state
	state.Attr = t.AttrOf(n)
	return state, true
}

// InodesAtLapse answers in place of Hub.Acquire, or returns nil if that is not possible.
func (t *Table) InodesAtLapse(wants []rights.Want) (all []namespace.Inode) {
	for _, w := range wants {
		state, ok := t.stateAtLapse(w.Ino)
		if !ok {
			return nil
		}
		all = append(all, state)
	}
	return all
}

// PathAtLapse answers in place of Hub.Lookup, or returns nil if that is not possible.
func (t *Table) PathAtLapse(dir fabric.Ino, path []string) []namespace.Found {
	at, ok := t.stateAtLapse(dir)
	if !ok {
		return nil
	}
	found := []namespace.Found{{Inode: at}}
	for _, name := range path {
		if at.Type != fabric.TypeDir {
			break
		}
		d := t.dirs[at.Ino]
		if !d.Knows(name) || !t.validAtLapse(at.Ino, rights.D) {
			return nil
		}
		b := d.At(name)
		next := namespace.Found{Dir: at.Ino, Name: name, Cookie: b.Cookie}
		if b.Ino != 0 {
			next.Inode, ok = t.stateAtLapse(b.Ino)
		}
		if !ok {
			return nil
		}
		found = append(found, next)
		at = next.Inode
	}
	return found
}

// UseAtLapse is UseCached for the entries that were valid at the end of the lease.
func (t *Table) UseAtLapse(l *Listing) {
	d := t.dirs[l.Dir]
	if d.IsComplete() && t.validAtLapse(l.Dir, rights.D) {
		l.useWhole(d)
	}
}
