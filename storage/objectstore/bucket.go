package objectstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer/direct"
)

// Bucket implements storage.Bucket.
type Bucket struct {
	client Client
	prefix string // empty, or ends in a slash
}

// NewBucket returns the objects of a client below a prefix, which may be empty.
func NewBucket(c Client, prefix string) *Bucket {
	if prefix = strings.Trim(prefix, "/"); prefix != "" {
		prefix += "/"
	}
	return &Bucket{c, prefix}
}

func (b *Bucket) key(key string) (string, error) {
	if key == "" || len(key) > storage.MaxKeyLen {
		return "", fmt.Errorf("%s: key %q: %w", b.client.Name(), key, storage.ErrInvalid)
	}
	return b.prefix + key, nil
}

// Put implements storage.Bucket.
func (b *Bucket) Put(ctx context.Context, key string, body []byte) error {
	k, err := b.key(key)
	if err != nil {
		return err
	}
	taken := try(ctx, b.client, "put", k, len(body), func(ctx context.Context) error { return b.client.Create(ctx, k, body) })
	if !errors.Is(taken, storage.ErrExist) {
		return taken
	}
	// An earlier attempt may have succeeded.
	size, err := b.Size(ctx, key)
	if err != nil {
		return err
	}
	if size == int64(len(body)) {
		there := make([]byte, size)
		if err := b.Get(ctx, key, 0, there); err != nil || bytes.Equal(there, body) {
			return err
		}
	}
	return taken
}

// Get implements storage.Bucket.
func (b *Bucket) Get(ctx context.Context, key string, off int64, p []byte) error {
	k, err := b.key(key)
	if err != nil {
		return err
	}
	return read(ctx, b.client, k, "", off, p)
}

// SignGet implements direct.Signer.
func (b *Bucket) SignGet(ctx context.Context, key string, off, n int64, lifetime time.Duration) (string, error) {
	k, err := b.key(key)
	if err != nil {
		return "", err
	}
	return b.client.SignGet(ctx, k, off, n, lifetime)
}

// PutChecksum implements direct.Signer.
func (b *Bucket) PutChecksum() direct.Algorithm { return b.client.PutChecksum() }

// SignPut implements direct.Signer.
func (b *Bucket) SignPut(ctx context.Context, o direct.Object, lifetime time.Duration) (_ direct.Upload, err error) {
	if o.Key, err = b.key(o.Key); err != nil {
		return direct.Upload{}, err
	}
	return b.client.SignPut(ctx, o, lifetime)
}

// Size implements storage.Bucket.
func (b *Bucket) Size(ctx context.Context, key string) (size int64, err error) {
	k, err := b.key(key)
	if err != nil {
		return 0, err
	}
	err = try(ctx, b.client, "head", k, 0, func(ctx context.Context) (err error) {
		size, err = b.client.Size(ctx, k)
		return err
	})
	return size, err
}

// Delete implements storage.Bucket.
func (b *Bucket) Delete(ctx context.Context, key string) error {
	k, err := b.key(key)
	if err != nil {
		return err
	}
	err = try(ctx, b.client, "delete", k, 0, func(ctx context.Context) error { return b.client.Delete(ctx, k) })
	if errors.Is(err, storage.ErrNotExist) {
		return nil
	}
	return err
}

// List implements storage.Bucket.
func (b *Bucket) List(ctx context.Context, prefix, after string) iter.Seq2[storage.Object, error] {
	if after != "" {
		after = b.prefix + after
	}
	return func(yield func(storage.Object, error) bool) {
		for at := (cursor{After: after}); !at.Whole; {
			page, err := list(ctx, b.client, b.prefix+prefix, &at)
			if err != nil {
				yield(storage.Object{}, err)
				return
			}
			for _, o := range page {
				if !yield(storage.Object{Key: strings.TrimPrefix(o.Key, b.prefix), Size: o.Size}, nil) {
					return
				}
			}
		}
	}
}
