package rights

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
)

// This file is the node's side of deltas (A16). From an Invalidation to its own Push the names in it and the
// directory's attributes are suspended: so no Push that is lost or late can leave a stale name in use.

// The events of Held that are about deltas.
type (
	// Invalidated: an Invalidation arrived.
	Invalidated struct{ Invalidation Invalidation }
	// Pushed: a Push arrived.
	Pushed struct{ Push Push }
)

// Their effects.
type (
	// Suspend: tell kernels of the names and the directory's attributes, then send the Ack.
	Suspend struct{ Invalidation Invalidation }
	// Resume: lay the Push over what is known, before anything is used again.
	Resume struct{ Push Push }
	// Gap: W on a directory has overtaken a Push. Drop its entries and attributes.
	Gap struct{ Ino fabric.Ino }
)

func (Invalidated) heldEvent() {}
func (Pushed) heldEvent()      {}
func (Suspend) heldEffect()    {}
func (Resume) heldEffect()     {}
func (Gap) heldEffect()        {}

// suspension is an Invalidation that waits for its Push.
type suspension struct {
	Invalidation
	since fabric.Instant
}

// Suspended says whether any name of a directory is being changed by another node. Then R is not Valid on it,
// and D does not cover a listing; it still covers the other names, and the directory's mode and owner.
func (h *Held) Suspended(dir fabric.Ino) bool { return len(h.suspended[dir]) > 0 }

// NameSuspended says whether that name is. It allocates nothing.
func (h *Held) NameSuspended(dir fabric.Ino, name string) bool {
	return slices.ContainsFunc(h.suspended[dir], func(s suspension) bool { return slices.Contains(s.Names, name) })
}

// invalidated suspends whether or not D is held: its grant may be on its way.
func (h *Held) invalidated(now fabric.Instant, v Invalidation, out []HeldEffect) []HeldEffect {
	if v.Term < h.term || h.inodes[v.Ino].seq > v.Seq {
		return out // its change is over: nothing is granted until then
	}
	out = h.meet(v.Term, out)
	h.suspended[v.Ino] = append(h.suspended[v.Ino], suspension{v, now})
	return append(out, Suspend{v})
}

func (h *Held) pushed(p Push, out []HeldEffect) []HeldEffect {
	if h.lift(p.Ino, func(s suspension) bool { return s.Term == p.Term && s.Change == p.Change }) {
		out = append(out, Resume{p})
	}
	return out
}

// lift ends those suspensions of a directory that are over, and says whether there were any.
func (h *Held) lift(dir fabric.Ino, over func(suspension) bool) bool {
	all := h.suspended[dir]
	left := slices.DeleteFunc(all, over)
	if len(left) == 0 {
		delete(h.suspended, dir)
	} else {
		h.suspended[dir] = left
	}
	return len(left) < len(all)
}

// liftUpTo ends those under the grants up to seq. What was known under them must go.
func (h *Held) liftUpTo(dir fabric.Ino, seq uint64) bool {
	return h.lift(dir, func(s suspension) bool { return s.Seq <= seq })
}

// gaps gives D up, as if it were recalled, where a Push has not come.
func (h *Held) gaps(now fabric.Instant, out []HeldEffect) []HeldEffect {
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
