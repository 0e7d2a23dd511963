package rights

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
)

// This file lets D outlive the changes of others (A12, A16), on the table's side: a holder is told which
// names are about to change, and afterwards what they are. Whatever goes wrong ends in a plain recall.

// maxNames bounds the names of an Invalidation; a change of more recalls D.
const maxNames = 16

// invalidation is an Invalidation that was sent.
type invalidation struct {
	h     *holder
	names []string
	sent  fabric.Instant
	acked bool
	kept  bool // by its Ack the node wants the Push
	over  bool // its change is
}

// takesDelta says whether h can keep what it has through a change with that mark.
func (h *holder) takesDelta(m Mark) bool {
	return len(m.Names) > 0 && len(m.Names) <= maxNames && h.right&(D|W) == D && !h.recalled && h.s.named
}

// invalidate sends the Invalidations of a change. They follow its recalls, so that a node has given up the
// inodes that lose a name before it tells kernels to forget the name.
func (t *Table) invalidate(now fabric.Instant, c *change, marks []Mark, out []Effect) []Effect {
	for at, m := range marks {
		for _, h := range c.inodes[at].holders {
			if h.s == c.s || !h.takesDelta(m) {
				continue
			}
			v := &invalidation{h: h, names: m.Names, sent: now}
			c.invalidations, t.unanswered = append(c.invalidations, v), append(t.unanswered, v)
			out = append(out, InvalidateEffect{h.s.id, Invalidation{Ino: m.Ino, Names: m.Names, Change: c.id, Seq: h.seq, Term: t.term}})
		}
	}
	return out
}

// sentTo finds the invalidation that stands for a recall of h; nil if there is none.
func (c *change) sentTo(h *holder) *invalidation {
	for _, v := range c.invalidations {
		if v.h == h && h.right&W == 0 {
			return v
		}
	}
	return nil
}

// invalidated takes the answer to an Invalidation. By its Seq it is told from one to an earlier leader's.
func (t *Table) invalidated(now fabric.Instant, s *session, a Ack, out []Effect) []Effect {
	c := t.changes[a.Change]
	if c == nil {
		return out
	}
	if v := c.sentTo(t.find(a.Ino, s)); v != nil && v.h.seq == a.Seq {
		v.acked, v.kept = true, a.Kept&D != 0
	}
	return t.proceed(now, c, out)
}

// escalate recalls D where an Invalidation is not answered: unlike that, a recall is repeated and has
// deadlines.
func (t *Table) escalate(now fabric.Instant, out []Effect) []Effect {
	t.unanswered = slices.DeleteFunc(t.unanswered, func(v *invalidation) bool {
		if v.acked || v.over || v.h.right == 0 {
			return true
		}
		late := now >= v.sent.Add(InvalidateWithin)
		if late {
			out = t.recall(now, v.h, Take, out)
		}
		return late
	})
	return out
}

// applied ends a change whose result is in the state.
func (t *Table) applied(now fabric.Instant, id uint64, out []Effect) []Effect {
	if c := t.changes[id]; c != nil {
		for _, v := range c.invalidations {
			if v.kept || v.h.right == 0 { // who has released D still has the names suspended
				v.over = true
				out = append(out, PushEffect{Session: v.h.s.id, Ino: v.h.i.ino, Names: v.names, Change: id, Term: t.term})
			}
		}
	}
	return t.unmark(now, id, out)
}

// unpushed recalls D of those who get no Push for a change that ends.
func (t *Table) unpushed(now fabric.Instant, c *change, out []Effect) []Effect {
	for _, v := range c.invalidations {
		if !v.over && v.h.right != 0 {
			out = t.recall(now, v.h, Take, out)
		}
		v.over = true
	}
	return out
}
