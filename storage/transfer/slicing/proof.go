package slicing

import (
	"encoding/binary"
	"fmt"
	"math/bits"

	"lukechampine.com/blake3/guts"

	"github.com/spokefs/spokefs/storage"
)

// hash is a chaining value of BLAKE3.
type hash = [8]uint32

const hashSize = 32

func decodeHash(p []byte) (h hash) {
	for i := range h {
		h[i] = binary.LittleEndian.Uint32(p[4*i:])
	}
	return h
}

// Key is a key of a namespace's digests.
type Key [32]byte

// tree is the hash tree of a chunk, of which some blocks are wanted.
type tree struct {
	key    hash
	ref    storage.Ref
	wanted Mask
}

// leftSize returns how many of a subtree's n bytes belong to its left child.
func leftSize(n int) int { return 1 << (bits.Len(uint(n-1)) - 1) }

// wants reports whether any, and whether all, of n bytes at off are wanted.
func (t *tree) wants(off, n int) (some, all bool) {
	blocks := MaskOf(t.ref, off, n)
	return t.wanted&blocks != 0, t.wanted&blocks == blocks
}

func (t *tree) parent(left, right hash) guts.Node {
	return guts.ParentNode(left, right, &t.key, guts.FlagKeyedHash)
}

// node returns the top of the subtree that has the bytes p at off.
func (t *tree) node(p []byte, off int) guts.Node {
	if len(p) <= guts.MaxSIMD*guts.ChunkSize {
		return guts.CompressSlice(p, &t.key, uint64(off/guts.ChunkSize), guts.FlagKeyedHash)
	}
	left := leftSize(len(p))
	return t.parent(guts.ChainingValue(t.node(p[:left], off)), guts.ChainingValue(t.node(p[left:], off+left)))
}

// Sum returns the keyed BLAKE3 digest of p. It uses AVX-512 or NEON where the CPU has it, and unlike the library's own Hasher
// it neither allocates nor starts goroutines.
func (k Key) Sum(p []byte) [hashSize]byte {
	t := tree{key: decodeHash(k[:])}
	root := t.node(p, 0)
	root.Flags |= guts.FlagRoot
	out := guts.WordsToBytes(guts.CompressNode(root))
	return [hashSize]byte(out[:])
}

// Cut returns a slice of a chunk or piece whose bytes are raw.
func (k Key) Cut(ref storage.Ref, raw []byte, wanted Mask) storage.Blob {
	if IsPiece(ref) {
		return k.cutPiece(ref, raw, wanted)
	}
	t := tree{decodeHash(k[:]), ref, wanted}
	return storage.Blob{Ref: ref, Kind: storage.Chunk, Form: Form, Data: t.appendSubtree(nil, raw, 0)}
}

func (t *tree) appendSubtree(dst, p []byte, off int) []byte {
	switch some, all := t.wants(off, len(p)); {
	case all:
		return append(dst, p...)
	case some:
		left := leftSize(len(p))
		return t.appendSubtree(t.appendSubtree(dst, p[:left], off), p[left:], off+left)
	}
	for _, word := range guts.ChainingValue(t.node(p, off)) {
		dst = binary.LittleEndian.AppendUint32(dst, word)
	}
	return dst
}

// Verify returns a copy of the wanted blocks, one after another, or storage.ErrCorrupt.
func (k Key) Verify(slice storage.Blob, wanted Mask) ([]byte, error) {
	if IsPiece(slice.Ref) {
		return k.verifyPiece(slice, wanted)
	}
	v := verifier{tree: tree{decodeHash(k[:]), slice.Ref, wanted}, rest: slice.Data, blocks: make([]byte, 0, len(slice.Data))}
	root := v.subtree(0, int(slice.Ref.Len), guts.FlagRoot)
	if v.short || len(v.rest) > 0 || len(v.blocks) == 0 || root != decodeHash(slice.Ref.Sum[:]) {
		return nil, fmt.Errorf("a slice of blob %s: %w", slice.Ref, storage.ErrCorrupt)
	}
	return v.blocks, nil
}

// verifier reads a slice.
type verifier struct {
	tree
	rest   []byte
	short  bool // the slice has ended too early
	blocks []byte
}

func (v *verifier) take(n int) (p []byte) {
	if len(v.rest) < n {
		v.short = true
		return make([]byte, n)
	}
	p, v.rest = v.rest[:n], v.rest[n:]
	return p
}

// subtree returns the hash of n bytes at off, with further flags on their top node.
func (v *verifier) subtree(off, n int, flags uint32) hash {
	var top guts.Node
	switch some, all := v.wants(off, n); {
	case all:
		p := v.take(n)
		v.blocks = append(v.blocks, p...)
		top = v.node(p, off)
	case some:
		left := leftSize(n)
		top = v.parent(v.subtree(off, left, 0), v.subtree(off+left, n-left, 0))
	default:
		return decodeHash(v.take(hashSize))
	}
	top.Flags |= flags
	return guts.ChainingValue(top)
}
