package slicing

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"iter"
	"math"
	"slices"

	"github.com/spokefs/spokefs/storage"
)

// A chunk of an imported object is so large that even one of its 64 blocks is many times a short record. So slices are cut
// from pieces of the object, which have external refs of their own. docs/internals/formats/external.md has the format.
const (
	pieceSize   = 64 << 10
	pieceHeight = 255
	// piecesPerChunk is manifest.ExternalChunk / pieceSize.
	piecesPerChunk = 16
)

// IsPiece reports whether a ref is that of a piece.
func IsPiece(ref storage.Ref) bool { return ref.External() && ref.Address().Height == pieceHeight }

// PieceOffset returns where a piece begins. ok is false if an object of that size has no such piece.
func PieceOffset(ref storage.Ref, size int64) (off int64, ok bool) {
	off = int64(ref.Address().Index) * pieceSize
	return off, off < size && int64(ref.Len) == min(pieceSize, size-off)
}

// Span is a range of a chunk or piece.
type Span struct {
	Ref      storage.Ref
	Off, Len int
}

// Mask returns the blocks that have the span.
func (s Span) Mask() Mask { return MaskOf(s.Ref, s.Off, s.Len) }

// Spans yields, in order, what must be sliced to get n bytes at off of a chunk. n must be at least 1.
func Spans(chunk storage.Ref, off, n int) iter.Seq[Span] {
	return func(yield func(Span) bool) {
		at := chunk.Address()
		if !chunk.External() || at.Index > math.MaxUint32/piecesPerChunk { // beyond 256 TiB, pieces have no index
			yield(Span{chunk, off, n})
			return
		}
		for end := off + n; off < end; {
			start := off - off%pieceSize
			piece := storage.Address{Object: at.Object, Height: pieceHeight, Index: at.Index*piecesPerChunk + uint32(off/pieceSize)}
			span := Span{piece.Ref(min(pieceSize, chunk.Len-uint32(start))), off - start, min(end, start+pieceSize) - off}
			if !yield(span) {
				return
			}
			off += span.Len
		}
	}
}

// cutPiece returns the wanted blocks and their tag. A piece has no digest, so the tag only shows that the hub read these
// bytes for it.
func (k Key) cutPiece(ref storage.Ref, raw []byte, wanted Mask) storage.Blob {
	size := BlockSize(ref)
	data := make([]byte, 0, wanted.Blocks()*size+hashSize)
	for i := 0; i*size < len(raw); i++ {
		if wanted>>i&1 != 0 {
			data = append(data, raw[i*size:min((i+1)*size, len(raw))]...)
		}
	}
	return storage.Blob{Ref: ref, Kind: storage.Chunk, Form: Form, Data: append(data, k.tag(ref, wanted, data)...)}
}

func (k Key) verifyPiece(slice storage.Blob, wanted Mask) ([]byte, error) {
	n := len(slice.Data) - hashSize
	if n <= 0 || n != wantedBytes(slice.Ref, wanted) || !bytes.Equal(slice.Data[n:], k.tag(slice.Ref, wanted, slice.Data[:n])) {
		return nil, fmt.Errorf("a slice of piece %s: %w", slice.Ref, storage.ErrCorrupt)
	}
	return slices.Clone(slice.Data[:n]), nil
}

// wantedBytes returns the length of some blocks, of which the last of the piece may be short.
func wantedBytes(ref storage.Ref, wanted Mask) int {
	size, last := BlockSize(ref), MaskOf(ref, int(ref.Len)-1, 1)
	n := (wanted & (last - 1)).Blocks() * size
	if wanted&last != 0 {
		n += (int(ref.Len)-1)%size + 1
	}
	return n
}

func (k Key) tag(ref storage.Ref, wanted Mask, blocks []byte) []byte {
	sum := k.Sum(append(binary.LittleEndian.AppendUint64(ref.Append(nil), uint64(wanted)), blocks...))
	return sum[:]
}
