// Package delta is a form of a chunk on the wire: what differs from older bytes that both ends have. Such a blob is never stored.
// The receiver rebuilds the chunk and checks its ordinary digest, so nothing here has to be trusted.
//
// docs/internals/protocols/wire.md has the format.
package delta

import (
	"fmt"

	"github.com/spokefs/spokefs/storage"
)

// Form marks a blob whose data is a Base and the Changes to it.
const Form storage.Form = 129

var errMalformed = fmt.Errorf("malformed delta: %w", storage.ErrCorrupt)

// Encode appends to dst the data of a delta that turns old, the bytes of base, into raw. It gives up as soon as that would
// take more than limit bytes.
func Encode(dst []byte, base Base, old, raw []byte, limit int) (data []byte, ok bool) {
	end := len(dst) + limit
	dst = base.Append(dst)
	c := coders.Get().(*coder)
	defer coders.Put(c)
	for len(raw) > 0 && len(dst) <= end {
		n := min(len(raw), blockSize)
		dst = c.appendBlock(dst, old[:n], raw[:n])
		old, raw = old[n:], raw[n:]
	}
	return dst, len(dst) <= end
}

// Changes are the coded bytes that differ from a base.
type Changes []byte

// Parse splits a delta. It checks that the base is as long as the chunk.
func Parse(b storage.Blob) (Base, Changes, error) {
	if b.Kind != storage.Chunk {
		return nil, nil, errMalformed
	}
	base, rest, err := decodeBase(b.Data, b.Ref)
	if err != nil || base == nil {
		return nil, nil, errMalformed
	}
	return base, rest, nil
}

// Apply turns the bytes of the base into those of the chunk, in place.
func (changes Changes) Apply(p []byte) error {
	c := coders.Get().(*coder)
	defer coders.Put(c)
	rest := []byte(changes)
	for len(p) > 0 {
		n := min(len(p), blockSize)
		var err error
		rest, err = c.applyBlock(p[:n], rest)
		if err != nil {
			return err
		}
		p = p[n:]
	}
	if len(rest) > 0 {
		return errMalformed
	}
	return nil
}

// Size returns how much memory a blob needs at its receiver: a delta is small only until it is rebuilt.
func Size(b storage.Blob) int {
	if b.Form == Form {
		return max(len(b.Data), int(min(b.Ref.Len, storage.MaxRaw)))
	}
	return len(b.Data)
}
