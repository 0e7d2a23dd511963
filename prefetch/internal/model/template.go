package model

import (
	"slices"

	"github.com/spokefs/spokefs/prefetch/internal/extent"
)

const (
	// Parts knows the first templateBytes of each file, in blocks that are as large as the smallest unit.
	templateBytes  = 1 << 30
	templateShift  = 18
	templateBlocks = templateBytes >> templateShift
	// templateMemory is the number of visits at which Parts halves its counts, so that a new pattern can take over.
	templateMemory = 256
)

// template fetches, when a large file is opened, the parts that were read of the data set's other files. It goes up to one
// window of the link, from where read-ahead takes over.
type template struct{ silent }

func (m template) Observe(v View, e *Event) {
	f := &e.File
	switch e.What {
	case Visit:
		if f.Units > 1 && !v.Set().Loose() {
			m.expect(v, f)
		}
	case Counted:
		v.Parts().visit(f.Size)
	case UnitRead:
		if f.Size > extent.WholeFile {
			v.Parts().touch(v.Unit(e.Unit).Range, f.Size, e.Claim.Sequential)
		}
	case EarlierVisit:
		v.Parts().visit(f.Size)
		for u := f.First; u < f.First+f.Units; u++ {
			if unit := v.Unit(u); unit.Read {
				v.Parts().touch(unit.Range, f.Size, true)
			}
		}
	}
}

func (m template) expect(v View, f *File) {
	const tailContext = 1
	if v.Parts().likelyTail() {
		v.Expect(Want{Model: Template, Context: tailContext, Unit: f.UnitAt(f.Size)}, v.Now())
	}
	lead, l := int64(0), v.Limits()
	for u := f.First; u <= f.UnitAt(templateBytes-1) && lead < min(l.Window, l.Space/8); u++ {
		if v.Parts().likely(f.offsetOf(u)) {
			v.Expect(Want{Model: Template, Unit: u}, dueAfter(v, lead))
			lead += f.UnitSize
		}
	}
}

// Parts learns which parts of a data set's large files are read, such as three columns of each Parquet file,
// or all of it. It is saved as it is. Offered and Touched have the same length.
type Parts struct {
	// Offered counts, for each block, the visits to files that have it; Touched counts those that read it.
	Offered []uint16 `json:"offered"`
	Touched []uint16 `json:"touched"`
	// Tails counts the visits that jumped to the end of the file.
	Tails uint16 `json:"tails"`
}

func (t *Parts) visit(size int64) {
	if size <= extent.WholeFile {
		return
	}
	blocks := int(min((size-1)>>templateShift+1, templateBlocks))
	for len(t.Offered) < blocks {
		t.Offered, t.Touched = append(t.Offered, 0), append(t.Touched, 0)
	}
	for i := range blocks {
		t.Offered[i]++
	}
	if t.Offered[0] >= templateMemory {
		for i := range t.Offered {
			t.Offered[i], t.Touched[i] = t.Offered[i]/2, t.Touched[i]/2
		}
		t.Tails /= 2
	}
}

// touch records the first read of a unit in a visit.
func (t *Parts) touch(r extent.Range, size int64, sequential bool) {
	if size <= extent.WholeFile || len(t.Offered) == 0 {
		return
	}
	if r.Off+r.Len == size && !sequential {
		t.Tails = min(t.Tails+1, t.Offered[0])
	}
	for i := r.Off >> templateShift; i <= (r.Off+r.Len-1)>>templateShift && i < int64(len(t.Touched)); i++ {
		t.Touched[i] = min(t.Touched[i]+1, t.Offered[i])
	}
}

// likely reports whether most visits read the block at an offset.
func (t *Parts) likely(off int64) bool {
	i := off >> templateShift
	return i < int64(len(t.Touched)) && t.Touched[i] >= 2 && t.Touched[i]*2 >= t.Offered[i]
}

// Coverage returns the share of a file's blocks that a visit reads, or 1 while too little is known.
func (t *Parts) Coverage() float64 {
	offered, read := 0, 0
	for i, n := range t.Offered {
		offered += int(n)
		if t.wantedBlock(i) {
			read += int(n)
		}
	}
	if read == 0 {
		return 1
	}
	return float64(read) / float64(offered)
}

func (t *Parts) wantedBlock(i int) bool { return t.Offered[i] < 8 || t.Touched[i]*4 >= t.Offered[i] }

func (t *Parts) likelyTail() bool {
	return len(t.Offered) > 0 && t.Tails >= 2 && t.Tails*2 >= t.Offered[0]
}

// Wanted reports whether a unit is worth fetching before its file is opened. A block of which too little is known
// is, since most files are read whole.
func (t *Parts) Wanted(off, length, size int64) bool {
	nothingKnown := size <= extent.WholeFile || len(t.Offered) == 0
	if nothingKnown || off+length == size && t.likelyTail() {
		return true
	}
	return t.wantedBlock(int(min(off>>templateShift, int64(len(t.Offered)-1))))
}

// Clone returns a copy that shares nothing.
func (t *Parts) Clone() Parts {
	return Parts{slices.Clone(t.Offered), slices.Clone(t.Touched), t.Tails}
}

// Valid reports whether the tables of a saved copy have possible sizes.
func (t *Parts) Valid() bool {
	return len(t.Offered) == len(t.Touched) && len(t.Offered) <= templateBlocks
}
