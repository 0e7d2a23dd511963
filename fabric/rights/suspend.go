package rights

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
)

// This file is the spoke's side of keeping D through other nodes' changes. From an Invalidation until its Push, the
// names in it and the directory's attributes are suspended, so a lost or late Push cannot leave a stale name in use.

// The events of a Cache about directory changes.
type (
	// Invalidated reports that an Invalidation arrived.
	Invalidated struct{ Invalidation Invalidation }
	// Pushed reports that a Push arrived.
	Pushed struct{ Push Push }
)

// Their effects.
type (
	// Suspend asks the spoke to invalidate the names and the directory's attributes in kernels, and then send the ack.
	Suspend struct{ Invalidation Invalidation }
	// Resume asks the spoke to apply the Push to its cache before it uses the names again.
	Resume struct{ Push Push }
	// Gap means that a grant of W on a directory overtook a Push. Drop its entries and attributes.
	Gap struct{ Ino fabric.Ino }
)

func (Invalidated) cacheEvent() {}
func (Pushed) cacheEvent()      {}
func (Suspend) cacheEffect()    {}
func (Resume) cacheEffect()     {}
func (Gap) cacheEffect()        {}

// suspension is an Invalidation that waits for its Push.
type suspension struct {
	Invalidation
	since fabric.Instant
}

// Suspended reports whether another node is changing any name in a directory. R is then not valid on it and D does not
// cover a listing, but D still covers the other names and the directory's mode and owner.
func (h *Cache) Suspended(dir fabric.Ino) bool { return len(h.suspended[dir]) > 0 }

// NameSuspended reports whether another node is changing this name. It does not allocate.
func (h *Cache) NameSuspended(dir fabric.Ino, name string) bool {
	return slices.ContainsFunc(h.suspended[dir], func(s suspension) bool { return slices.Contains(s.Names, name) })
}

// invalidated suspends the names even without D, because its grant may be in flight.
func (h *Cache) invalidated(now fabric.Instant, v Invalidation, out []CacheEffect) []CacheEffect {
	if v.Term < h.term || h.inodes[v.Ino].seq > v.Seq {
		return out // a newer grant shows that the change has ended
	}
	out = h.observeTerm(v.Term, out)
	h.suspended[v.Ino] = append(h.suspended[v.Ino], suspension{v, now})
	return append(out, Suspend{v})
}

func (h *Cache) pushed(p Push, out []CacheEffect) []CacheEffect {
	if h.endSuspensions(p.Ino, func(s suspension) bool { return s.Term == p.Term && s.Change == p.Change }) {
		out = append(out, Resume{p})
	}
	return out
}

// endSuspensions ends the suspensions of a directory for which over is true, and reports whether there were any.
func (h *Cache) endSuspensions(dir fabric.Ino, over func(suspension) bool) bool {
	all := h.suspended[dir]
	left := slices.DeleteFunc(all, over)
	if len(left) == 0 {
		delete(h.suspended, dir)
	} else {
		h.suspended[dir] = left
	}
	return len(left) < len(all)
}

// endSuspensionsUpTo ends the suspensions under grants up to seq. The caller must drop what was cached under those
// grants.
func (h *Cache) endSuspensionsUpTo(dir fabric.Ino, seq uint64) bool {
	return h.endSuspensions(dir, func(s suspension) bool { return s.Seq <= seq })
}

// dropUnpushed gives up D, as if it were recalled, where a Push is overdue.
func (h *Cache) dropUnpushed(now fabric.Instant, out []CacheEffect) []CacheEffect {
	var dirs []fabric.Ino
	for dir, all := range h.suspended { // order does not matter: they are sorted
		if now >= all[0].since.Add(PushWithin(h.length)) {
			dirs = append(dirs, dir)
		}
	}
	slices.Sort(dirs)
	for _, dir := range dirs {
		out = h.recalled(Recall{Ino: dir, Kind: Take, Seq: max(h.inodes[dir].seq, h.suspended[dir][0].Seq), Term: h.term}, out)
	}
	return out
}
