package rights

import (
	"cmp"
	"container/list"
	"slices"

	"github.com/spokefs/spokefs/fabric"
)

// This file lets a session read more files than it may have rights (A18). A holder that says nothing but "R, under
// this seq" is folded into the span of its inode, and unfolded as it was when anything is to be done with it.
// Nothing is lost on the way, so nodes cannot tell.

// maxSpanBits keeps a span within one bucket of interest.
const maxSpanBits = 10

// span is a session's R on some of 2^SpanBits aligned inodes; it counts as one right. No inode has both a holder
// and a member of one session.
type span struct {
	s       *session
	first   fabric.Ino
	members []member      // by offset; never empty
	place   *list.Element // in session.spans
}

// member is a folded holder.
type member struct {
	offset uint16
	seq    uint32 // the lower half: the upper is the term
}

func (t *Table) firstOf(ino fabric.Ino) fabric.Ino { return ino >> t.cfg.SpanBits << t.cfg.SpanBits }

// spanOf finds the span of s around an inode; nil if there is none.
func (t *Table) spanOf(ino fabric.Ino, s *session) *span {
	for _, sp := range t.spans[t.firstOf(ino)] {
		if sp.s == s {
			return sp
		}
	}
	return nil
}

// search says where an inode is among the members, or would be. sp may be nil.
func (sp *span) search(ino fabric.Ino) (at int, ok bool) {
	if sp == nil {
		return 0, false
	}
	return slices.BinarySearchFunc(sp.members, uint16(ino-sp.first), func(m member, offset uint16) int { return cmp.Compare(m.offset, offset) })
}

// folded lists the sessions that have R on an inode in a span.
func (t *Table) folded(ino fabric.Ino) (all []*session) {
	for _, sp := range t.spans[t.firstOf(ino)] {
		if _, ok := sp.search(ino); ok {
			all = append(all, sp.s)
		}
	}
	return all
}

// fold moves the plain R of a session that has many rights into its span. Whatever waits on an inode looks at
// holders alone, so there must be nothing.
func (t *Table) fold(i *inode, s *session) {
	if s.rights < t.cfg.SpanFrom || len(i.changes)+len(i.queue) > 0 {
		return
	}
	h := t.find(i.ino, s)
	if h == nil || h.right != R || h.old != 0 || h.open || h.recalled || h.seq>>32 != uint64(t.term) {
		return
	}
	sp := t.spanOf(i.ino, s)
	if sp == nil {
		sp = &span{s: s, first: t.firstOf(i.ino)}
		sp.place = s.spans.PushBack(sp)
		t.spans[sp.first] = append(t.spans[sp.first], sp)
		s.rights++
		s.held[sp.first.Bucket()]++
	}
	s.spans.MoveToBack(sp.place)
	at, _ := sp.search(i.ino)
	sp.members = slices.Insert(sp.members, at, member{uint16(i.ino - sp.first), uint32(h.seq)})
	t.granted++
	t.setRight(h, 0)
	t.forget(h)
	t.tidy(i)
}

// unfold is the reverse; nil if s has no such member.
func (t *Table) unfold(ino fabric.Ino, s *session) *holder {
	sp := t.spanOf(ino, s)
	at, ok := sp.search(ino)
	if !ok {
		return nil
	}
	h := t.newHolder(t.inode(ino), s)
	h.seq = uint64(t.term)<<32 | uint64(sp.members[at].seq)
	t.setRight(h, R)
	t.granted--
	if sp.members = slices.Delete(sp.members, at, at+1); len(sp.members) == 0 {
		t.dropSpan(sp)
	}
	return h
}

// unfoldOthers makes holders of all who are in the way of a change or a W of s.
func (t *Table) unfoldOthers(i *inode, s *session) {
	for _, other := range t.folded(i.ino) {
		if other != s {
			t.unfold(i.ino, other)
		}
	}
}

func (t *Table) dropSpan(sp *span) {
	sp.s.spans.Remove(sp.place)
	sp.s.rights--
	sp.s.held[sp.first.Bucket()]--
	t.granted -= len(sp.members)
	if t.spans[sp.first] = slices.DeleteFunc(t.spans[sp.first], func(x *span) bool { return x == sp }); len(t.spans[sp.first]) == 0 {
		delete(t.spans, sp.first)
	}
}

// oldestSpan is the one that has had no grant for longest; s must have some.
func (s *session) oldestSpan() *span { return s.spans.Front().Value.(*span) }

// evictSpans asks back the members of the oldest spans of a full session, a few at a time.
func (t *Table) evictSpans(now fabric.Instant, s *session, out []Effect) []Effect {
	for n := t.cfg.EvictPerTick; n > 0 && s.spans.Len() > 0; n-- {
		sp := s.oldestSpan()
		out = t.recall(now, t.unfold(sp.first+fabric.Ino(sp.members[0].offset), s), Take, out)
	}
	return out
}
