package session

import (
	"slices"

	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
	"github.com/spokefs/spokefs/storage"
)

const (
	maxBlobUploads  = 8       // concurrent uploads; the hub repeats the requests that we skip
	blobUploadBytes = 1 << 20 // per Put; the hub keeps waiting as long as some blobs arrive
)

// blobUploader answers the hub's requests for blobs that the bucket has lost.
type blobUploader struct {
	*Keeper
	sem chan struct{} // one slot per upload
}

// handle starts to upload our cached copies of blobs that the bucket has lost. It never blocks: if sem is
// full, the request is ignored.
func (u *blobUploader) handle(ss *remote.Session, w *rights.BlobRequest) {
	select {
	case u.sem <- struct{}{}:
	default:
		return
	}
	u.Go(func() {
		defer func() { <-u.sem }()
		if err := u.upload(ss, w); err != nil && ss.Ctx.Err() == nil {
			u.Log.Warn("cannot upload cached copies of lost blobs", "err", err)
		}
	})
}

func (u *blobUploader) upload(ss *remote.Session, w *rights.BlobRequest) error {
	var blobs []storage.Blob
	size := 0
	for p := range slices.Chunk(w.Refs, storage.RefLen) {
		ref, _ := storage.DecodeRef(p)
		raw, kind := u.Chunks.Peek(ref)
		if raw == nil {
			continue
		}
		blobs = append(blobs, u.Hasher.Seal(kind, raw, nil))
		size += len(raw)
		if size >= blobUploadBytes {
			if err := ss.Blobs.Put(ss.Ctx, storage.Scrub, blobs); err != nil {
				return err
			}
			blobs = nil
			size = 0
		}
	}
	return ss.Blobs.Put(ss.Ctx, storage.Scrub, blobs)
}
