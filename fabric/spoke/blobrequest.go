package spoke

import (
	"slices"

	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/storage"
)

const (
	maxBlobUploads  = 8       // concurrent uploads; the hub repeats the requests that we skip
	blobUploadBytes = 1 << 20 // per Put; the hub keeps waiting as long as some blobs arrive
)

// handleBlobRequest starts to upload our cached copies of blobs that the bucket has lost. It never blocks: if sem is
// full, the request is ignored.
func (s *Spoke) handleBlobRequest(ss *session, w *rights.BlobRequest, sem chan struct{}) {
	select {
	case sem <- struct{}{}:
	default:
		return
	}
	s.workers.Go(func() {
		defer func() { <-sem }()
		if err := s.uploadCachedBlobs(ss, w); err != nil && ss.ctx.Err() == nil {
			s.deps.Slog.Warn("cannot upload cached copies of lost blobs", "err", err)
		}
	})
}

func (s *Spoke) uploadCachedBlobs(ss *session, w *rights.BlobRequest) error {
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
