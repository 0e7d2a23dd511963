package catalogue

import (
	"cmp"
	"slices"
)

// Part is a range of a catalogue's bytes.
type Part struct {
	Off, Len int64

	due float64 // the share of a walk after which it is needed
}

// TableParts cuts the tables into parts of at most size bytes, in the order in which a walk through the tree needs them.
// A walk starts at both ends of each table. It then goes through Entries and Inodes side by side, and needs little of Names.
func (r *Reader) TableParts(size int64) (parts []Part) {
	for table := range Data {
		whole := r.head.sizes[table]
		for off := int64(0); off < whole; off += size {
			p := Part{Off: r.head.start(table) + off, Len: min(size, whole-off), due: float64(off) / float64(whole)}
			switch {
			case off == 0, off+p.Len == whole:
				p.due = 0
			case table == Names:
				p.due++
			}
			parts = append(parts, p)
		}
	}
	slices.SortStableFunc(parts, func(a, b Part) int { return cmp.Compare(a.due, b.due) })
	return parts
}
