package planner

import "github.com/spokefs/spokefs/prefetch"

// A piece is a range that a reader is about to ask for, and that is much smaller than a unit. It is fetched to save that
// reader a round trip, counts as the reader's own fetch, and is then left to the cache's own policy.

const (
	// maxPieces bounds the pieces that one data set has waiting.
	maxPieces = 1024
	// noUnit stands for a piece in a batch.
	noUnit = -1
)

func fetchesPieces(mode prefetch.Mode) bool {
	return mode == prefetch.Balanced || mode == prefetch.Eager
}

func (s *dataSet) wantPiece(r record) {
	if s.pieces.len() < maxPieces && fetchesPieces(s.mode) {
		s.pieces.push(r)
	}
}

// pullPiece adds the oldest piece to a batch, and reports whether there was one.
func (s *dataSet) pullPiece(b *Batch) bool {
	if s.pieces.len() == 0 || !b.Urgent {
		return false
	}
	r := s.pieces.pop()
	b.Ranges = append(b.Ranges, Range{Ino: r.ino, Off: r.off, Len: r.len, Shared: true})
	b.units = append(b.units, batchUnit{s, noUnit})
	b.bytes += r.size()
	return true
}
