package content

import (
	"context"

	"github.com/spokefs/spokefs/storage/manifest"
)

// NextData returns the first range of data at or after off. Both results are the size if there is none.
func (s *Store) NextData(ctx context.Context, v *Version, off int64) (start, end int64) {
	c := chunker{s: s, ctx: ctx, v: v, src: s.source(ctx)}
	for off < v.Size {
		n := c.holeLen(off)
		if n == 0 {
			break
		}
		off += n
	}
	if off >= v.Size {
		return v.Size, v.Size
	}
	for end = off; end < v.Size && c.holeLen(end) == 0; {
		end = c.dataEnd(end)
	}
	return off, end
}

// dataEnd is the end of the piece or extent that has off.
func (c *chunker) dataEnd(off int64) (end int64) {
	end = c.v.Size
	c.v.Over.Spans(off, c.v.Size, func(sp Span) bool {
		end = sp.Off + sp.Len
		if sp.Piece == nil && c.v.Base.Inline == nil {
			manifest.Walk(c.src, c.v.Base.Root, c.v.Base.Size, off, sp.Len, func(e manifest.Extent) bool {
				end = e.Off + e.Len
				return false
			})
		}
		return false
	})
	return max(end, off+1)
}

// holeLen returns how many bytes from off on are a hole.
func (c *chunker) holeLen(off int64) (n int64) {
	c.v.Over.Spans(off, c.v.Size, func(sp Span) bool {
		if sp.Piece != nil {
			if sp.Piece.Hole {
				n += sp.Len
			}
			return sp.Piece.Hole
		}
		h := c.baseHole(sp.Off, sp.Len)
		n += h
		return h == sp.Len
	})
	return n
}

// baseHole is how much of a hole begins at off of the base, n at the most.
func (c *chunker) baseHole(off, n int64) (got int64) {
	b := &c.v.Base
	if off >= b.Size {
		return n
	}
	if b.Inline != nil {
		return 0 // its bytes are data, whatever they are
	}
	manifest.Walk(c.src, b.Root, b.Size, off, n, func(e manifest.Extent) bool {
		if e.Ref.IsZero() {
			got += e.Len
		}
		return e.Ref.IsZero()
	})
	if off+got >= b.Size {
		got = n
	}
	return got
}
