package chunk

import (
	"fmt"

	"github.com/zeebo/blake3"

	_ "github.com/spokefs/spokefs/internal/skylake"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer/slicing"
)

// Hasher computes the Refs of one namespace. It is safe for concurrent use.
type Hasher struct {
	codec         *Codec
	gear          [256]uint64
	chunks, nodes slicing.Key
}

// New returns the Hasher of a namespace's digest key. Its codec is its own; NewWith shares one.
func New(key [32]byte) *Hasher { return NewWith(key, NewCodec(Config{})) }

// NewWith is New with a codec that may serve several namespaces.
func NewWith(key [32]byte, codec *Codec) *Hasher {
	h := &Hasher{codec: codec}
	fillGear(&h.gear, key[:])
	h.chunks = deriveKey("spokefs 2026-12-01 chunk", key)
	h.nodes = deriveKey("spokefs 2026-12-01 manifest node", key)
	return h
}

// SliceKey returns the key with which parts of chunks are cut out and verified.
func (h *Hasher) SliceKey() slicing.Key { return h.chunks }

func deriveKey(context string, key [32]byte) (sub [32]byte) {
	blake3.DeriveKey(context, key[:], sub[:])
	return sub
}

func refOf(key slicing.Key, p []byte) storage.Ref {
	if len(p) == 0 {
		return storage.Ref{}
	}
	return storage.Ref{Len: uint32(len(p)), Sum: key.Sum(p)}
}

// Chunk returns the Ref of a chunk of 1 to storage.MaxRaw bytes, or the zero Ref for no bytes.
func (h *Hasher) Chunk(p []byte) storage.Ref { return refOf(h.chunks, p) }

// Node names a manifest node.
func (h *Hasher) Node(p []byte) storage.Ref { return refOf(h.nodes, p) }

// Ref names p as a blob of kind k.
func (h *Hasher) Ref(k storage.Kind, p []byte) storage.Ref {
	if k == storage.Node {
		return h.Node(p)
	}
	return h.Chunk(p)
}

// Seal makes a blob of 1 to storage.MaxRaw raw bytes. Its Data is either raw itself or appended to dst, which may be
// nil, so both must outlive the blob.
func (h *Hasher) Seal(k storage.Kind, raw, dst []byte) storage.Blob {
	mustFit(raw)
	data, form := h.codec.Compress(dst, raw)
	return storage.Blob{Ref: h.Ref(k, raw), Kind: k, Form: form, Data: data}
}

// SealDense is Seal for a chunk, but spends CPU time on bytes without repeats, such as a model's weights. It uses no form
// beyond newest, which is storage.Zstd or later. The blob's Data is raw itself, in scratch's memory, or in new memory.
func (h *Hasher) SealDense(raw, scratch []byte, newest storage.Form) storage.Blob {
	mustFit(raw)
	data, form := h.codec.compressDense(scratch[:0], raw, newest)
	return storage.Blob{Ref: h.Chunk(raw), Kind: storage.Chunk, Form: form, Data: data}
}

func mustFit(raw []byte) {
	if len(raw) == 0 || len(raw) > storage.MaxRaw {
		panic(fmt.Sprintf("chunk: a blob of %d bytes", len(raw)))
	}
}

// Verify returns the raw bytes of b if they match its Ref, and otherwise ErrCorrupt. They are b.Data itself if b is
// raw. Otherwise they are in dst if its capacity allows, or in new memory.
func (h *Hasher) Verify(b storage.Blob, dst []byte) (raw []byte, err error) {
	if b.Kind != storage.Chunk && b.Kind != storage.Node {
		return nil, corrupt(b.Ref, "has unknown kind %d", b.Kind)
	}
	if b.Ref.External() {
		return h.verifyExternal(b, dst)
	}
	if raw, err = h.codec.Decompress(b, dst); err != nil {
		return nil, err
	}
	if h.Ref(b.Kind, raw) != b.Ref {
		return nil, corrupt(b.Ref, "has another digest")
	}
	return raw, nil
}

// Decompress is Codec.Decompress.
func (h *Hasher) Decompress(b storage.Blob, dst []byte) ([]byte, error) {
	return h.codec.Decompress(b, dst)
}

// Slice returns the wanted blocks of a chunk with their proof, or ErrCorrupt. It may decompress into scratch. The proof has the
// hashes of all other blocks, so verifying the slice verifies the chunk without hashing those again.
func (h *Hasher) Slice(b storage.Blob, wanted slicing.Mask, scratch []byte) (storage.Blob, error) {
	raw, err := h.codec.Decompress(b, scratch)
	if err != nil {
		return b, err
	}
	slice := h.chunks.Cut(b.Ref, raw, wanted)
	_, err = h.chunks.Verify(slice, wanted)
	return slice, err
}

func corrupt(r storage.Ref, format string, args ...any) error {
	return fmt.Errorf("blob %s %s: %w", r, fmt.Sprintf(format, args...), storage.ErrCorrupt)
}
