package content

import (
	"bytes"
	"slices"

	"github.com/spokefs/spokefs/fabric/spoke/internal/earlier"
	"github.com/spokefs/spokefs/internal/bufpool"
	"github.com/spokefs/spokefs/storage"
)

// block is consecutive chunks of a file in one buffer: the unit in which they are hashed and compressed.
type block struct {
	off      int64          // in the file
	buf      *[]byte        // nil once no blob points into it, or if it must not be reused
	chunks   [][]byte       // the raw bytes, within buf
	places   []chunkPlace   // one per chunk
	match    *earlier.Match // if not nil, the chunks stay raw until deltaBlobs has tried them
	blobs    []storage.Blob // one per chunk, set by seal
	uncached int            // how many of them were not in the cache before
	sealed   chan struct{}  // nil if it was sealed at once
}

// sealInBackground starts seal on another core. It waits while all cores are sealing.
func (s *Store) sealInBackground(b *block) {
	b.sealed = make(chan struct{})
	s.sealers <- struct{}{}
	go func() {
		defer close(b.sealed)
		s.seal(b)
		<-s.sealers
	}()
}

func (b *block) isSealed() bool {
	select {
	case <-b.sealed:
		return true
	default:
		return b.sealed == nil
	}
}

func (b *block) wait() {
	if b.sealed != nil {
		<-b.sealed
	}
}

// seal turns a block's chunks into blobs, and caches them so that this node reads its own writes without the hub.
func (s *Store) seal(b *block) {
	scratch := bufpool.Get(2 * int(s.cfg.Chunking.Max))
	defer bufpool.Put(scratch)
	b.blobs = make([]storage.Blob, len(b.chunks))
	var copied []storage.Blob
	rawBytes := 0
	dense := s.cfg.DensePays()
	filter := compressionFilter{dense: dense}
	for i, raw := range b.chunks {
		switch {
		case b.match != nil || filter.isHopeless(raw):
			b.blobs[i] = storage.Blob{Ref: s.hasher.Chunk(raw), Kind: storage.Chunk, Form: storage.Raw, Data: raw}
		case dense:
			b.blobs[i] = s.hasher.SealDense(raw, *scratch, storage.Planes)
			filter.noteAttempt(raw, b.blobs[i].Form != storage.Raw)
		default:
			b.blobs[i] = s.hasher.Seal(storage.Chunk, raw, (*scratch)[:0])
			filter.noteAttempt(raw, b.blobs[i].Form != storage.Raw)
		}
		if b.blobs[i].Form == storage.Raw {
			rawBytes += len(raw)
		} else {
			b.blobs[i].Data = bytes.Clone(b.blobs[i].Data)
		}
		ref := b.blobs[i].Ref
		if s.cache.Has(ref) || slices.ContainsFunc(b.blobs[:i], func(other storage.Blob) bool { return other.Ref == ref }) {
			continue
		}
		b.uncached++
		if b.places[i].file != nil {
			b.places[i].file.adoption.Add(ref, raw, b.places[i].off)
		} else {
			copied = append(copied, storage.Blob{Ref: ref, Kind: storage.Chunk, Form: storage.Raw, Data: raw})
		}
	}
	mostlyUsed := 4*rawBytes >= 3*cap(*b.buf)
	released := s.cache.AddAllUncopied(copied)
	if !released {
		b.buf = nil // a stalled disk may still read it
	}
	if mostlyUsed {
		return
	}
	// Batches are limited by their stored bytes, so they must not hold on to buffers that are mostly unused.
	for i := range b.blobs {
		if b.blobs[i].Form == storage.Raw {
			b.blobs[i].Data = bytes.Clone(b.blobs[i].Data)
		}
	}
	bufpool.Put(b.buf)
	b.buf = nil
}
