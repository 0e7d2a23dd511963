// Package slicing lets a spoke fetch and verify a part of a chunk. A chunk's digest is the root of a BLAKE3 tree, so the hashes
// of the subtrees that are left out prove the rest. docs/internals/protocols/wire.md has the format.
package slicing

import (
	"math/bits"

	"lukechampine.com/blake3/guts"

	"github.com/spokefs/spokefs/storage"
)

// Form marks a blob that is a slice with its proof. Such a blob is never stored.
const Form storage.Form = 128

// RawSize returns the bytes of a slice, or those of any other blob when it is not compressed.
func RawSize(b storage.Blob) int64 {
	if b.Form == Form {
		return int64(len(b.Data))
	}
	return int64(b.Ref.Len)
}

// Mask has one bit for each block of a chunk that is in a slice.
type Mask uint64

// BlockSize returns the least power of two, from 1 KiB up, that divides a chunk into at most 64 blocks.
func BlockSize(ref storage.Ref) int { return max(guts.ChunkSize, 1<<bits.Len32(ref.Len-1)/64) }

// MaskOf returns the blocks that have n bytes at off of a chunk. n must be at least 1.
func MaskOf(ref storage.Ref, off, n int) Mask {
	size := BlockSize(ref)
	return 2<<((off+n-1)/size) - 1<<(off/size)
}

// Blocks returns the number of blocks.
func (m Mask) Blocks() int { return bits.OnesCount64(uint64(m)) }

// Wanted has the blocks that a fetch needs of each chunk.
type Wanted map[storage.Ref]Mask
