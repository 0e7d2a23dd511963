package wire

import (
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer/slicing"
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

// getSlices decodes what putSlices has returned.
func getSlices(refs []storage.Ref, masks []uint64) (slicing.Wanted, error) {
	if len(masks) == 0 {
		return nil, nil
	}
	if len(masks) != len(refs) {
		return nil, storage.ErrInvalid
	}
	wanted := make(slicing.Wanted, len(refs))
	for i, ref := range refs {
		wanted[ref] = slicing.Mask(masks[i])
	}
	return wanted, nil
}
