package content

import (
	"context"
	"errors"
	"math/bits"
	"slices"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/manifest"
)

// Reader lets the caller of Read follow and steer what is fetched.
type Reader struct {
	// Missed is called before the read waits for the network, possibly more than once, with about the bytes that it asks for.
	Missed func(bytes int64)
	// WholeSmallFiles lets the first read of a small file fetch all of it.
	WholeSmallFiles bool
	// File identifies the file, so that the cache can tell what deduplication saves.
	File uint64
}

const (
	// SmallFile is the largest file that is fetched whole, together with its manifest, in one round trip.
	SmallFile = 256 << 10
	// maxFirst is how much of a larger file comes with its manifest. The hub does not know which of those chunks
	// are cached here already, so the limit bounds the bytes that an edited file can fetch in vain.
	maxFirst = 128 << 10
)

// Read fills p from offset off of a version. The range must lie within the version's size. r may be nil.
func (s *Store) Read(ctx context.Context, v *Version, p []byte, off int64, class storage.Class, r *Reader) error {
	var err error
	v.Over.Spans(off, off+int64(len(p)), func(sp Span) bool {
		dst := p[sp.Off-off:][:sp.Len]
		switch {
		case sp.Piece == nil:
			err = s.readBase(ctx, &v.Base, dst, sp.Off, class, r)
		case sp.Piece.Hole:
			clear(dst)
		default:
			err = s.journal.ReadAt(sp.Piece.Place, dst, sp.Piece.At+sp.Off-sp.Piece.Off)
		}
		return err == nil
	})
	return err
}

// readBase fills dst from published content, with zeros beyond its end.
func (s *Store) readBase(ctx context.Context, c *namespace.Content, dst []byte, off int64, class storage.Class, r *Reader) error {
	if in := c.Size - off; in < int64(len(dst)) {
		clear(dst[max(in, 0):])
		dst = dst[:max(in, 0)]
	}
	switch {
	case len(dst) == 0:
		return nil
	case c.Inline != nil:
		copy(dst, c.Inline[off:])
		return nil
	case c.Root.IsZero():
		clear(dst)
		return nil
	}
	return s.readChunks(ctx, Range{c, off, int64(len(dst))}, dst, class, r)
}

// readChunks fills dst from a range that lies within a manifest.
func (s *Store) readChunks(ctx context.Context, in Range, dst []byte, class storage.Class, r *Reader) error {
	c, off := in.Content, in.Off
	if !s.hasNode(c.Root) {
		if err := s.fetchRoot(ctx, class, c, off, in.Len, r); err != nil {
			return err
		}
	}
	var few [24]cache.Part
	parts := few[:0]
	err := s.walk(s.source(ctx), in, func(e manifest.Extent, run cache.Run) bool {
		if part := dst[e.Off-off:][:e.Len]; e.Ref.IsZero() {
			clear(part)
		} else {
			parts = append(parts, cache.Part{Ref: e.Ref, Off: int64(e.At), Dst: part, Place: r.placeOf(e), Run: run})
		}
		return true
	})
	if err != nil {
		return err
	}
	parts = s.readSlices(ctx, parts, r)
	file := s.remember(c)
	s.expect(file, in)
	return s.cache.ReadParts(ctx, class, parts, func() {
		requested := requestedBytes(parts)
		s.noteFetch(file, storage.ReadAhead, requested)
		missed(r, requested)
	})
}

// requestedBytes returns the length of the chunks that a read has asked for itself.
func requestedBytes(parts []cache.Part) (bytes int64) {
	for _, p := range parts {
		if p.Requested {
			bytes += int64(p.Ref.Len)
		}
	}
	return bytes
}

// placeOf returns the cache.Part.Place of an extent's chunk. r may be nil.
func (r *Reader) placeOf(e manifest.Extent) uint64 {
	if r == nil {
		return 0
	}
	return bits.RotateLeft64(r.File, 36) + uint64(e.Off-int64(e.At))
}

func missed(r *Reader, bytes int64) {
	if r != nil {
		r.Missed(bytes)
	}
}

// fetchRoot fetches an unknown manifest and the first chunks of a range in one round trip.
func (s *Store) fetchRoot(ctx context.Context, class storage.Class, c *namespace.Content, off, n int64, r *Reader) error {
	first := min(n, maxFirst)
	if r != nil && r.WholeSmallFiles && c.Size <= SmallFile {
		off, first = 0, c.Size
	}
	return s.cache.FillRange(ctx, class, c.Root, off, first, func() { missed(r, n) }) // the miss starts read-ahead
}

// FetchRoot fetches the root of a manifest, unless it is cached.
func (s *Store) FetchRoot(ctx context.Context, root storage.Ref) error {
	_, err := s.source(ctx)(root)
	return err
}

// Undamaged returns the pieces of an overlay that the journal can still read correctly.
func (s *Store) Undamaged(over Overlay) Overlay {
	buf := make([]byte, journal.MaxData)
	return slices.DeleteFunc(slices.Clone(over), func(p Piece) bool {
		return !p.Hole && errors.Is(s.journal.ReadAt(p.Place, buf[:p.Len], p.At), storage.ErrCorrupt)
	})
}
