package wire

import (
	"context"

	"github.com/spokefs/spokefs/internal/traffic/slicing"
	"github.com/spokefs/spokefs/storage"
)

func putSlices(wanted slicing.Wanted, refs []storage.Ref) []uint64 {
	if wanted == nil {
		return nil
	}
	masks := make([]uint64, len(refs))
	for i, ref := range refs {
		masks[i] = uint64(wanted[ref])
	}
	return masks
}

// withSlices decodes what putSlices has returned into the context of a fetch.
func withSlices(ctx context.Context, refs []storage.Ref, masks []uint64) (context.Context, error) {
	if len(masks) == 0 {
		return ctx, nil
	}
	if len(masks) != len(refs) {
		return nil, storage.ErrInvalid
	}
	wanted := make(slicing.Wanted, len(refs))
	for i, ref := range refs {
		wanted[ref] = slicing.Mask(masks[i])
	}
	return slicing.With(ctx, wanted), nil
}
