package content

import (
	"slices"
	"sort"

	"github.com/spokefs/spokefs/cache/journal"
)

// Piece is a range of a file that was written here and is not yet published: Len bytes of a journal
// record starting at At, or a hole. Where two pieces overlap, the one with the higher Seq shows.
type Piece struct {
	Off, Len int64
	Place    journal.Place
	At       int64
	Hole     bool
	Seq      uint64
}

// End returns the offset just past the piece.
func (p *Piece) End() int64 { return p.Off + p.Len }

// Cut returns the part of p that lies in [lo, hi).
func (p Piece) Cut(lo, hi int64) Piece {
	if d := lo - p.Off; d > 0 {
		p.Off, p.Len, p.At = p.Off+d, p.Len-d, p.At+d
	}
	if d := p.End() - hi; d > 0 {
		p.Len -= d
	}
	return p
}

// Overlay is the dirty part of a file: pieces in order, without overlap.
type Overlay []Piece

// Put lays a piece over the others.
func (o *Overlay) Put(p Piece) {
	if p.Len <= 0 {
		return
	}
	old := *o
	i := sort.Search(len(old), func(i int) bool { return old[i].End() > p.Off })
	j := i
	var head, tail Piece
	for ; j < len(old) && old[j].Off < p.End(); j++ {
		if old[j].Off < p.Off {
			head = old[j].Cut(old[j].Off, p.Off)
		}
		if old[j].End() > p.End() {
			tail = old[j].Cut(p.End(), old[j].End())
		}
	}
	var with [3]Piece
	mid := with[:0]
	if head.Len > 0 {
		mid = append(mid, head)
	}
	mid = append(mid, p)
	if tail.Len > 0 {
		mid = append(mid, tail)
	}
	grow := len(mid) - (j - i)
	switch {
	case grow > 0:
		old = append(old, mid[:grow]...)
		copy(old[j+grow:], old[j:len(old)-grow])
	case grow < 0:
		copy(old[i+len(mid):], old[j:])
		old = old[:len(old)+grow]
	}
	copy(old[i:], mid)
	*o = old
}

// after returns the first piece that ends after off, or nil.
func (o Overlay) after(off int64) *Piece {
	if i := sort.Search(len(o), func(i int) bool { return o[i].End() > off }); i < len(o) {
		return &o[i]
	}
	return nil
}

// ChangedBefore reports whether a piece newer than seq begins before off.
func (o Overlay) ChangedBefore(off int64, seq uint64) bool {
	return slices.ContainsFunc(o, func(p Piece) bool { return p.Seq > seq && p.Off < off })
}

// DropThrough drops the pieces up to and including seq, which are in the published content.
func (o *Overlay) DropThrough(seq uint64) {
	kept := (*o)[:0]
	for _, p := range *o {
		if p.Seq > seq {
			kept = append(kept, p)
		}
	}
	*o = kept
}

// Span is part of a range. It shows Piece or, if that is nil, the content under the overlay.
type Span struct {
	Off, Len int64
	Piece    *Piece
}

// Spans divides [off, end) by what shows there.
func (o Overlay) Spans(off, end int64, yield func(Span) bool) {
	i := sort.Search(len(o), func(i int) bool { return o[i].End() > off })
	for off < end {
		if i == len(o) || o[i].Off >= end {
			yield(Span{off, end - off, nil})
			return
		}
		if o[i].Off > off {
			if !yield(Span{off, o[i].Off - off, nil}) {
				return
			}
			off = o[i].Off
		}
		n := min(o[i].End(), end) - off
		if !yield(Span{off, n, &o[i]}) {
			return
		}
		off += n
		i++
	}
}
