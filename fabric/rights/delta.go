package rights

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
)

// This file is the hub's side of keeping D through other nodes' changes. A holder is told which names are about to
// change, and afterwards their new values. Any failure ends in a plain recall. See "Directory entries" in
// docs/internals/coherence.md.

// maxNames limits the names in an Invalidation. A change of more names recalls D.
const maxNames = 16

// invalidation is an Invalidation that was sent.
type invalidation struct {
	h     *holder
	names []string
	sent  fabric.Instant
	acked bool
	kept  bool // the ack asked for the Push
	ended bool // its change has ended
}

// takesDelta reports whether h can keep its rights through a change with this intent.
func (h *holder) takesDelta(m Intent) bool {
	return len(m.Names) > 0 && len(m.Names) <= maxNames && h.right&(D|W) == D && !h.recalled && h.s.confirmed
}

// invalidate sends the Invalidations of a change. They follow its recalls, so that a node gives up an inode before it
// tells kernels to forget the inode's name.
func (t *Table) invalidate(now fabric.Instant, c *change, intents []Intent, out []Effect) []Effect {
	for at, m := range intents {
		for _, h := range c.inodes[at].holders.all {
			if h.s == c.s || !h.takesDelta(m) {
				continue
			}
			v := &invalidation{h: h, names: m.Names, sent: now}
			c.invalidations, t.unanswered = append(c.invalidations, v), append(t.unanswered, v)
			if c.byHolder == nil {
				c.byHolder = map[*holder]*invalidation{}
			}
			if c.byHolder[h] == nil {
				c.byHolder[h] = v
			}
			out = append(out, InvalidateEffect{h.s.id, Invalidation{Ino: m.Ino, Names: m.Names, Change: c.id, Seq: h.seq, Term: t.term}})
		}
	}
	return out
}

// sentTo returns the invalidation that was sent to h in place of a recall, or nil.
func (c *change) sentTo(h *holder) *invalidation {
	if v := c.byHolder[h]; v != nil && h.right&W == 0 {
		return v
	}
	return nil
}

// invalidated handles the ack of an Invalidation. Its Seq distinguishes it from an ack meant for an earlier leader.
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

// escalate recalls D from holders that have not answered an Invalidation, because a recall is repeated and has
// deadlines.
func (t *Table) escalate(now fabric.Instant, out []Effect) []Effect {
	t.unanswered = slices.DeleteFunc(t.unanswered, func(v *invalidation) bool {
		if v.acked || v.ended || v.h.right == 0 {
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

// applied ends a change that has been applied, and pushes the new entries.
func (t *Table) applied(now fabric.Instant, id uint64, out []Effect) []Effect {
	if c := t.changes[id]; c != nil {
		for _, v := range c.invalidations {
			if v.kept || v.h.right == 0 { // a node that released D still has the names suspended
				v.ended = true
				out = append(out, PushEffect{Session: v.h.s.id, Ino: v.h.i.ino, Names: v.names, Change: id, Term: t.term})
			}
		}
	}
	return t.endChange(now, id, out)
}

// recallUnpushed recalls D from the holders that get no Push for a change that is ending.
func (t *Table) recallUnpushed(now fabric.Instant, c *change, out []Effect) []Effect {
	for _, v := range c.invalidations {
		if !v.ended && v.h.right != 0 {
			out = t.recall(now, v.h, Take, out)
		}
		v.ended = true
	}
	return out
}
