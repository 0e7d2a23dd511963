// Package crypt is a storage.Bucket that encrypts objects with AES-256-GCM before it stores them in another. An object
// is a sequence of equal-sized segments that can each be decrypted alone, so a ranged read is one ranged GET.
//
// The first element of an object's key is its scope: a namespace, or the backups. Each scope has its own data keys,
// which are stored in the same bucket, wrapped by a KMS. So the bucket and the master key are enough to read
// everything. The formats are in docs/internals/formats/encryption.md.
//
// It has no goroutines, and is safe for concurrent use, also by several processes.
package crypt

import (
	"bytes"
	"cmp"
	"context"
	"crypto/cipher"
	"errors"
	"fmt"
	"iter"
	"strings"
	"sync"
	"time"

	"github.com/spokefs/spokefs/internal/bufpool"
	"github.com/spokefs/spokefs/internal/partial"
	"github.com/spokefs/spokefs/storage"
)

// Bucket implements storage.Bucket. ErrDenied also means that the KMS does not unwrap a data key.
type Bucket struct {
	next storage.Bucket
	kms  KMS

	mu      sync.Mutex // guards the maps; never held across I/O
	keys    map[keyName][]byte
	intact  map[keyName]intactCopy // the last that was read
	newest  map[string]choice      // by scope
	tenants map[string]uint64      // by scope
	keyIDs  map[string]uint64      // of the objects that were shared
}

// choice is the data key for new objects of a scope.
type choice struct {
	id    uint64
	asked time.Time
}

var _ storage.Bucket = (*Bucket)(nil)

// New returns a Bucket that encrypts what it stores in next. It makes no request.
func New(next storage.Bucket, kms KMS) *Bucket {
	return &Bucket{
		next: next, kms: kms, keys: map[keyName][]byte{}, intact: map[keyName]intactCopy{},
		newest: map[string]choice{}, tenants: map[string]uint64{},
	}
}

func scopeOf(key string) string {
	scope, _, _ := strings.Cut(key, "/")
	return scope
}

// cipherOf returns the cipher of an object under a data key of its scope.
func (b *Bucket) cipherOf(ctx context.Context, key string, id uint64) (cipher.AEAD, error) {
	objectKey, err := b.objectKey(ctx, key, id)
	if err != nil {
		return nil, err
	}
	return newGCM(objectKey), nil
}

func (b *Bucket) objectKey(ctx context.Context, key string, id uint64) ([]byte, error) {
	secret, err := b.dataKey(ctx, keyName{scopeOf(key), id})
	if err != nil {
		return nil, err
	}
	return derive(secret, "spokefs object "+key), nil
}

// KeyOfNew returns the key that encrypts a new object and no other, and the ID of the data key that it comes from. The first object of
// a scope makes its first data key.
func (b *Bucket) KeyOfNew(ctx context.Context, key string) (objectKey []byte, id uint64, err error) {
	if scopeOf(key) == "" || len(key) > storage.MaxKeyLen || strings.HasPrefix(key, prefix) {
		return nil, 0, fmt.Errorf("encrypt %q: %w", key, storage.ErrInvalid)
	}
	if id, err = b.current(ctx, scopeOf(key)); err == nil {
		objectKey, err = b.objectKey(ctx, key, id)
	}
	if err != nil {
		return nil, 0, fmt.Errorf("encrypt %s: %w", key, err)
	}
	return objectKey, id, nil
}

// Put implements storage.Bucket.
func (b *Bucket) Put(ctx context.Context, key string, body []byte) error {
	objectKey, id, err := b.KeyOfNew(ctx, key)
	if err != nil {
		return err
	}
	sealed := seal(newGCM(objectKey), id, body)
	taken := b.next.Put(ctx, key, *sealed)
	if storage.ReleasesBodies(b.next) {
		bufpool.Put(sealed)
	}
	if !errors.Is(taken, storage.ErrExist) {
		return taken
	}
	// Nonces are random, so a repeated Put can be recognized only by comparing the plain text.
	if size, err := b.Size(ctx, key); err != nil || size != int64(len(body)) {
		return cmp.Or(err, taken)
	}
	there := make([]byte, len(body))
	if err := b.Get(ctx, key, 0, there); err != nil || bytes.Equal(there, body) {
		return err
	}
	return taken
}

// ReleasesBodies implements storage.Releaser.
func (b *Bucket) ReleasesBodies() storage.Bucket { return b }

// Get implements storage.Bucket. With ErrCorrupt, p still has the bytes of all segments that are intact.
func (b *Bucket) Get(ctx context.Context, key string, off int64, p []byte) error {
	if off < 0 {
		return fmt.Errorf("decrypt %s at %d: %w", key, off, storage.ErrInvalid)
	}
	if len(p) == 0 {
		return nil
	}
	size, err := b.read(ctx, key, off, p)
	if err == nil && off+int64(len(p)) > size {
		err = fmt.Errorf("decrypt %s: it has only %d bytes: %w", key, size, storage.ErrCorrupt)
	}
	return err
}

// read fills p, which is not empty and may reach into the padding, and returns the object's size.
func (b *Bucket) read(ctx context.Context, key string, off int64, p []byte) (size int64, damage error) {
	first, last := off/payloadLen, (off+int64(len(p))-1)/payloadLen
	buf := bufpool.Get(int(last-first+1) * segmentLen)
	defer bufpool.Put(buf)
	d := decrypter{bucket: b, key: key, off: off, dst: p, progress: partial.Of(ctx, p), stored: *buf, plain: make([]byte, 0, payloadLen)}
	getting := ctx
	if d.progress != nil {
		getting = partial.Watch(ctx, d.stored, func(filled int) { d.decryptUpTo(ctx, filled) })
	}
	if err := b.next.Get(getting, key, first*segmentLen, d.stored); err != nil {
		return 0, err
	}
	d.decryptUpTo(ctx, len(d.stored))
	if d.keyErr != nil {
		return 0, d.keyErr
	}
	return d.size, d.damage
}

// Size implements storage.Bucket: the length of the plain text. It reads the first segment.
func (b *Bucket) Size(ctx context.Context, key string) (int64, error) {
	return b.read(ctx, key, 0, make([]byte, 1))
}

// Delete implements storage.Bucket.
func (b *Bucket) Delete(ctx context.Context, key string) error { return b.next.Delete(ctx, key) }

// List implements storage.Bucket. Sizes are those of the encrypted objects; data keys are left out.
func (b *Bucket) List(ctx context.Context, start, after string) iter.Seq2[storage.Object, error] {
	return func(yield func(storage.Object, error) bool) {
		for o, err := range b.next.List(ctx, start, after) {
			if !strings.HasPrefix(o.Key, prefix) && !yield(o, err) {
				return
			}
		}
	}
}
