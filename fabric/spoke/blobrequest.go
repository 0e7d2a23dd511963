package spoke

import (
	"slices"

	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/storage"
)

const (
	maxBlobUploads  = 8       // under way at once; the hub asks again for what is left out
	blobUploadBytes = 1 << 20 // bytes in one Put: the hub waits for as long as it sees some arrive
)

// handleBlobRequest begins to upload what the cache has of blobs that the bucket has lost, if there is a place for
// it. It never waits.
func (s *Spoke) handleBlobRequest(ss *session, w *rights.Plea, places chan struct{}) {
	select {
	case places <- struct{}{}:
	default:
		return
	}
	s.workers.Go(func() {
		defer func() { <-places }()
		if err := s.uploadCachedBlobs(ss, w); err != nil && ss.ctx.Err() == nil {
			s.deps.Slog.Warn("the hub did not take back content that it has lost", "err", err)
		}
	})
}

func (s *Spoke) uploadCachedBlobs(ss *session, w *rights.Plea) error {
	var blobs []storage.Blob
	size := 0
	for p := range slices.Chunk(w.Refs, storage.RefLen) {
		ref, _ := storage.DecodeRef(p)
		raw, kind := s.cache.Peek(ref)
		if raw == nil {
			continue
		}
		blobs, size = append(blobs, s.hasher.Seal(kind, raw, nil)), size+len(raw)
		if size >= blobUploadBytes {
			if err := ss.link.Blobs.Put(ss.ctx, storage.Scrub, blobs); err != nil {
				return err
			}
			blobs, size = nil, 0
		}
	}
	return ss.link.Blobs.Put(ss.ctx, storage.Scrub, blobs)
}
