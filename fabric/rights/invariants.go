package rights

import "github.com/spokefs/spokefs/internal/invariant"

// assertNoConflict checks, before a grant, that no other session holds a right that conflicts with it.
func (t *Table) assertNoConflict(i *inode, s *session, right Right) {
	for _, h := range i.mayConflict(right) {
		if h.s != s && h.right != 0 && (h.right|right)&W != 0 {
			invariant.Violated("granting rights %03b on inode %#x while another session holds %03b", right, uint64(i.ino), h.right)
		}
	}
	if right&W == 0 {
		return
	}
	for _, other := range t.rangeHolders(i.ino) {
		if other != s {
			invariant.Violated("granting W on inode %#x while another session has R on it in a range", uint64(i.ino))
		}
	}
}

// assertCounts recounts the rights of all sessions. The counts decide when interest is dropped from the log, so a
// wrong one would let a new leader miss a holder. It takes time in proportion to the table's size.
func (t *Table) assertCounts() {
	granted := 0
	for _, s := range t.order {
		rights, holders := s.ranges.Len(), s.ranges.Len()
		for h := s.oldest; h != nil; h = h.next {
			holders++
			if h.right != 0 {
				rights++
				granted++
			}
		}
		for e := s.ranges.Front(); e != nil; e = e.Next() {
			granted += len(e.Value.(*readRange).members)
		}
		inGroups := 0
		for _, n := range &s.holdersIn {
			inGroups += int(n)
		}
		if rights != s.rights || holders != inGroups {
			invariant.Violated("session %x has %d rights and %d holders, but counts %d and %d",
				s.id[:6], rights, holders, s.rights, inGroups)
		}
	}
	for _, i := range t.inodes { // order does not matter: no effect
		i.assertWriters()
	}
	if granted != t.granted {
		invariant.Violated("the table has %d rights, but counts %d", granted, t.granted)
	}
}

// assertWriters recounts the holders of W. With too low a count, readers would get rights beside a writer.
func (i *inode) assertWriters() {
	var writers int32
	for _, h := range i.holders.all {
		if h.right&W != 0 {
			writers++
		}
	}
	if writers != i.writers {
		invariant.Violated("inode %#x has %d writers, but counts %d", uint64(i.ino), writers, i.writers)
	}
}
