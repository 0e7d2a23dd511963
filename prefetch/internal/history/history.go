// Package history is the successor model: it remembers the order of recent reads, and when that order comes
// back it predicts what followed last time. Evaluation sets, imports and model loading repeat like this.
package history

import (
	"math/bits"

	"github.com/spokefs/spokefs/fabric"
)

const (
	// Size is the number of reads remembered.
	Size = 1 << 16

	maxDisorder  = 96 // how far parallel readers may stray from the old order
	maxLookahead = 4096
	groups       = 64
)

// Entry is a read that no sequential stream explained.
type Entry struct {
	Ino       fabric.Ino
	Off, Size int64
	Group     uint8 // entries of different groups are unrelated, however they interleave
}

// cursor follows the readers of one group through the old order.
type cursor struct {
	at, next int    // the newest old entry read again, and the first not yet predicted
	matches  uint16 // one bit per recent read, the newest lowest; it is set if the read kept to the old order
	run      int    // such reads since the cursor was last moved elsewhere
}

// Log is the recent reads. The zero value is empty. A read's position is the number of reads before it, and it stays in
// entries[position%Size] until Size more have been added.
type Log struct {
	entries []Entry // a ring once it is full
	index   []int32 // by hash: 1 + the slot of the entry that was added last
	count   int     // of all reads that were ever added
	cursors [groups]cursor
}

func hash(e Entry) uint64 {
	return (uint64(e.Ino)*0x9e3779b97f4a7c15 ^ uint64(e.Off)) * 0xbf58476d1ce4e5b9 >> 46 // 4 × Size buckets
}

// Add appends a read.
func (l *Log) Add(e Entry) {
	e.Group %= groups
	if l.index == nil {
		l.index = make([]int32, 4*Size)
	}
	bucket, c := &l.index[hash(e)], &l.cursors[e.Group]
	c.matches <<= 1
	if slot := int(*bucket) - 1; slot >= 0 && l.entries[slot].Ino == e.Ino && l.entries[slot].Off == e.Off {
		age := (l.count-1-slot)%Size + 1
		c.seen(l.count-age, age)
	}
	if l.count < Size {
		l.entries = append(l.entries, e)
	} else {
		l.entries[l.count%Size] = e
	}
	*bucket = int32(l.count%Size) + 1
	l.count++
}

// seen takes the position at which a read was made before, age reads ago.
func (c *cursor) seen(pos, age int) {
	switch {
	case max(pos-c.at, c.at-pos) <= min(maxDisorder, 1+age/16):
		c.matches |= 1
		c.run++
		c.at = max(c.at, pos)
	case bits.OnesCount16(c.matches&0xf) == 0 || !c.following():
		*c = cursor{at: pos}
	}
}

// following reports whether most of the group's last 16 reads kept to the old order.
func (c *cursor) following() bool { return bits.OnesCount16(c.matches) >= 10 }

// Repeating reports whether a group has been following an old order for a while.
func (l *Log) Repeating(group uint8) bool {
	c := &l.cursors[group%groups]
	return c.following() && c.run > maxDisorder
}

// Peek returns the next prediction for a group, and how many reads ahead of the readers it is.
func (l *Log) Peek(group uint8) (e Entry, ahead int, ok bool) {
	c := &l.cursors[group%groups]
	if !c.following() {
		return e, 0, false
	}
	c.next = max(c.next, c.at+1, l.count-Size)
	for end := min(l.count, c.at+min(4*c.run, maxLookahead)); c.next < end; c.next++ {
		if e := l.entries[c.next%Size]; e.Group == l.entries[c.at%Size].Group {
			return e, c.next - c.at, true
		}
	}
	return e, 0, false
}

// Advance moves past the prediction that Peek returned.
func (l *Log) Advance(group uint8) { l.cursors[group%groups].next++ }

// Recent returns up to n of the newest entries, oldest first.
func (l *Log) Recent(n int) []Entry {
	out := make([]Entry, 0, min(n, len(l.entries)))
	for pos := l.count - cap(out); pos < l.count; pos++ {
		out = append(out, l.entries[pos%Size])
	}
	return out
}

// Restore fills an empty log with what Recent returned.
func (l *Log) Restore(entries []Entry) {
	for _, e := range entries {
		l.Add(e)
	}
	l.cursors = [groups]cursor{}
}
