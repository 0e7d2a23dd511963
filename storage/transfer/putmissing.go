package transfer

import (
	"context"

	"github.com/spokefs/spokefs/storage"
)

// PutMissing uploads, once each and in order, those of blobs (at most storage.MaxBatch) that to lacks. The others are pinned.
func PutMissing(ctx context.Context, to Blobs, blobs []storage.Blob) error {
	refs := make([]storage.Ref, len(blobs))
	for i := range blobs {
		refs[i] = blobs[i].Ref
	}
	missing, err := to.Missing(ctx, refs, nil)
	if err != nil || len(missing) == 0 {
		return err
	}
	want := make(map[storage.Ref]bool, len(missing))
	for _, r := range missing {
		want[r] = true
	}
	var out []storage.Blob
	for _, b := range blobs {
		if want[b.Ref] {
			out = append(out, b)
			delete(want, b.Ref)
		}
	}
	return to.Put(ctx, storage.Upload, out)
}
