package storage

import "context"

// PutMissing uploads, once each and in order, those of blobs (at most MaxBatch) that to lacks. The others are pinned.
func PutMissing(ctx context.Context, to Blobs, blobs []Blob) error {
	refs := make([]Ref, len(blobs))
	for i := range blobs {
		refs[i] = blobs[i].Ref
	}
	missing, err := to.Missing(ctx, refs, nil)
	if err != nil || len(missing) == 0 {
		return err
	}
	want := make(map[Ref]bool, len(missing))
	for _, r := range missing {
		want[r] = true
	}
	var out []Blob
	for _, b := range blobs {
		if want[b.Ref] {
			out = append(out, b)
			delete(want, b.Ref)
		}
	}
	return to.Put(ctx, Upload, out)
}
