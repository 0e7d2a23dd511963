package rights

import (
	"cmp"
	"container/list"
	"slices"

	"github.com/spokefs/spokefs/fabric"
)

// Read ranges let a session cache more files than it may have rights. A holder with nothing but R is coalesced into the
// range around its inode, and split out again when anything happens to it. No information is lost, so nodes cannot
// tell.

// maxRangeBits keeps a range within one inode group.
const maxRangeBits = 10

// readRange is a session's R on some of 2^SpanBits aligned inodes, and counts as one right. A session never has both a
// holder and a range member for one inode.
type readRange struct {
	s       *session
	first   fabric.Ino
	members []member      // by offset; never empty
	place   *list.Element // in session.ranges
}

// member is a coalesced holder.
type member struct {
	offset uint16
	seq    uint32 // the lower half; the upper half is the term
}

func (t *Table) firstOf(ino fabric.Ino) fabric.Ino { return ino >> t.cfg.SpanBits << t.cfg.SpanBits }

// rangeOf returns the range of s around an inode, or nil.
func (t *Table) rangeOf(ino fabric.Ino, s *session) *readRange {
	ranges := t.ranges[t.firstOf(ino)]
	return ranges.of(s)
}

// search returns the position that an inode has, or would have, among the members. sp may be nil.
func (sp *readRange) search(ino fabric.Ino) (at int, ok bool) {
	if sp == nil {
		return 0, false
	}
	return slices.BinarySearchFunc(sp.members, uint16(ino-sp.first), func(m member, offset uint16) int {
		return cmp.Compare(m.offset, offset)
	})
}

// rangeHolders returns the sessions that have R on an inode through a range.
func (t *Table) rangeHolders(ino fabric.Ino) (all []*session) {
	for _, sp := range t.ranges[t.firstOf(ino)].all {
		if _, ok := sp.search(ino); ok {
			all = append(all, sp.s)
		}
	}
	return all
}

// coalesce moves a plain R of a session with many rights into its range. Waiters look only at holders, so it does
// nothing while anything waits on the inode.
func (t *Table) coalesce(i *inode, s *session) {
	if s.rights < t.cfg.SpanFrom || len(i.changes)+len(i.queue) > 0 {
		return
	}
	h := t.find(i.ino, s)
	if h == nil || h.right != R || h.assumed != 0 || h.open || h.recalled || h.seq>>32 != uint64(t.term) {
		return
	}
	sp := t.rangeOf(i.ino, s)
	if sp == nil {
		sp = &readRange{s: s, first: t.firstOf(i.ino)}
		sp.place = s.ranges.PushBack(sp)
		ranges := t.ranges[sp.first]
		ranges.add(sp)
		t.ranges[sp.first] = ranges
		t.countInSnapshot(sp.first, 1)
		s.rights++
		s.holdersIn[sp.first.Bucket()]++
	}
	s.ranges.MoveToBack(sp.place)
	at, _ := sp.search(i.ino)
	sp.members = slices.Insert(sp.members, at, member{uint16(i.ino - sp.first), uint32(h.seq)})
	t.granted++
	t.setRight(h, 0)
	t.dropHolderIfEmpty(h)
	t.dropIfEmpty(i)
}

// split turns a range member back into a holder. It returns nil if s has no such member.
func (t *Table) split(ino fabric.Ino, s *session) *holder {
	sp := t.rangeOf(ino, s)
	at, ok := sp.search(ino)
	if !ok {
		return nil
	}
	h := t.newHolder(t.inode(ino), s)
	h.seq = uint64(t.term)<<32 | uint64(sp.members[at].seq)
	t.setRight(h, R)
	t.granted--
	if sp.members = slices.Delete(sp.members, at, at+1); len(sp.members) == 0 {
		t.dropRange(sp)
	}
	return h
}

// splitOthers splits out all other sessions' R on i, before a change or a grant of W.
func (t *Table) splitOthers(i *inode, s *session) {
	for _, other := range t.rangeHolders(i.ino) {
		if other != s {
			t.split(i.ino, other)
		}
	}
}

func (t *Table) dropRange(sp *readRange) {
	sp.s.ranges.Remove(sp.place)
	t.countInSnapshot(sp.first, -1)
	sp.s.rights--
	sp.s.holdersIn[sp.first.Bucket()]--
	t.granted -= len(sp.members)
	ranges := t.ranges[sp.first]
	ranges.remove(sp.s)
	t.ranges[sp.first] = ranges
	if len(ranges.all) == 0 {
		delete(t.ranges, sp.first)
	}
}

// oldestRange returns the range with the oldest last grant. s must have one.
func (s *session) oldestRange() *readRange { return s.ranges.Front().Value.(*readRange) }

// evictRanges recalls a few members of a full session's oldest ranges.
func (t *Table) evictRanges(now fabric.Instant, s *session, out []Effect) []Effect {
	for n := t.cfg.EvictPerTick; n > 0 && s.ranges.Len() > 0; n-- {
		sp := s.oldestRange()
		out = t.recall(now, t.split(sp.first+fabric.Ino(sp.members[0].offset), s), Take, out)
	}
	return out
}
