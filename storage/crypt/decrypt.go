package crypt

import (
	"context"
	"crypto/cipher"
	"errors"
	"fmt"

	"github.com/spokefs/spokefs/internal/partial"
	"github.com/spokefs/spokefs/storage"
)

// decrypter decrypts the segments of one read as they arrive.
type decrypter struct {
	bucket   *Bucket
	key      string
	off      int64 // of dst in the object's plain text
	dst      []byte
	progress *partial.Progress // of dst; may be nil
	stored   []byte            // the segments that cover dst
	plain    []byte            // room for one segment's payload

	done   int         // bytes of stored that have been handled
	gcm    cipher.AEAD // the same for all segments of an object
	size   int64       // of the object
	damage error       // a segment is not authentic; the others are still decrypted
	keyErr error       // the data key is not available now
}

// decryptUpTo handles the whole segments in the first bytes of stored.
func (d *decrypter) decryptUpTo(ctx context.Context, filled int) {
	end := 0 // of the decrypted bytes in dst
	for ; d.done+segmentLen <= filled && d.keyErr == nil; d.done += segmentLen {
		number := d.off/payloadLen + int64(d.done/segmentLen)
		end = d.decrypt(ctx, number, segment(d.stored[d.done:][:segmentLen]))
	}
	// The bytes after the object's end are padding, and the read will fail for them.
	if d.damage == nil && d.keyErr == nil && d.off+int64(end) <= d.size {
		d.progress.Advance(end)
	}
}

// decrypt copies the payload of a segment to dst, and returns where it ends there.
func (d *decrypter) decrypt(ctx context.Context, number int64, s segment) (end int) {
	if d.gcm == nil && s.known() {
		d.loadKey(ctx, s)
	}
	authentic := d.gcm != nil && s.open(d.gcm, number, d.plain)
	if !authentic {
		if d.damage == nil {
			d.damage = fmt.Errorf("decrypt %s: segment %d is not authentic: %w", d.key, number, storage.ErrCorrupt)
		}
		return 0
	}
	d.size = s.size()
	at := int(number*payloadLen - d.off)
	from, end := max(at, d.progress.Filled()), min(at+payloadLen, len(d.dst))
	if from < end {
		copy(d.dst[from:end], d.plain[from-at:payloadLen])
	}
	return end
}

func (d *decrypter) loadKey(ctx context.Context, s segment) {
	var err error
	d.gcm, err = d.bucket.cipherOf(ctx, d.key, s.keyID())
	switch {
	case errors.Is(err, storage.ErrCorrupt):
		d.damage = fmt.Errorf("decrypt %s: %w", d.key, err)
	case err != nil:
		d.keyErr = fmt.Errorf("decrypt %s: %w", d.key, err)
	}
}
