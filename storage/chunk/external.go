package chunk

import "github.com/spokefs/spokefs/storage"

// tagLen is the length of the tag that ends the Data of an external blob, in bytes.
const tagLen = 32

// SealExternal is Seal for the bytes of an external Ref. Such a Ref has no digest, so the blob carries a tag by which
// Verify knows that the hub read these bytes for it.
func (h *Hasher) SealExternal(ref storage.Ref, k storage.Kind, raw []byte) storage.Blob {
	b := h.Seal(k, raw, nil)
	tag := h.tag(ref, b.Ref)
	b.Ref, b.Data = ref, append(b.Data[:len(b.Data):len(b.Data)], tag[:]...)
	return b
}

// AppendTag appends to dst what must follow a blob's raw bytes, b.Data, for Verify to accept them. Only an external
// blob needs anything.
func (h *Hasher) AppendTag(dst []byte, b storage.Blob) []byte {
	if !b.Ref.External() {
		return dst
	}
	tag := h.tag(b.Ref, h.Ref(b.Kind, b.Data))
	return append(dst, tag[:]...)
}

// tag binds an external Ref to the digest of its bytes.
func (h *Hasher) tag(external, digest storage.Ref) [tagLen]byte {
	return h.Node(digest.Append(external.Append(nil))).Sum
}

func (h *Hasher) verifyExternal(b storage.Blob, dst []byte) ([]byte, error) {
	n := len(b.Data) - tagLen
	if n < 0 {
		return nil, corrupt(b.Ref, "has no tag")
	}
	tag := [tagLen]byte(b.Data[n:])
	b.Data = b.Data[:n]
	raw, err := h.codec.Decompress(b, dst)
	if err != nil {
		return nil, err
	}
	if h.tag(b.Ref, h.Ref(b.Kind, raw)) != tag {
		return nil, corrupt(b.Ref, "has another tag")
	}
	return raw, nil
}
