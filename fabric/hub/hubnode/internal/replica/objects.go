package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/storage"
)

// deleters is how many objects are deleted at once.
const deleters = 16

func exists(ctx context.Context, b storage.Bucket, key string) (bool, error) {
	_, err := b.Size(ctx, key)
	if errors.Is(err, storage.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// readObject returns a whole object, or ErrCorrupt if it has more than limit bytes.
func readObject(ctx context.Context, b storage.Bucket, key string, limit int64) ([]byte, error) {
	size, err := b.Size(ctx, key)
	if err != nil {
		return nil, err
	}
	if size > limit {
		return nil, fmt.Errorf("%s has %d bytes: %w", key, size, storage.ErrCorrupt)
	}
	p := make([]byte, size)
	return p, b.Get(ctx, key, 0, p)
}

// keysOf returns the keys with a prefix, in order.
func keysOf(ctx context.Context, b storage.Bucket, prefix string) (keys []string, _ error) {
	for o, err := range b.List(ctx, prefix, "") {
		if err != nil {
			return nil, err
		}
		keys = append(keys, o.Key)
	}
	return keys, nil
}

// deleteKeys goes on after a refusal, as for an object under a legal hold, and returns the first.
func deleteKeys(ctx context.Context, b storage.Bucket, keys []string) error {
	var work errgroup.Group
	work.SetLimit(deleters)
	for _, key := range keys {
		work.Go(func() error { return b.Delete(ctx, key) })
	}
	return work.Wait()
}

// deleteAll is deleteKeys for the objects with a prefix, and returns their number.
func deleteAll(ctx context.Context, b storage.Bucket, prefix string) (n int, _ error) {
	var work errgroup.Group
	work.SetLimit(deleters)
	for o, err := range b.List(ctx, prefix, "") {
		if err != nil {
			return n, cmp.Or(work.Wait(), err)
		}
		n++
		work.Go(func() error { return b.Delete(ctx, o.Key) })
	}
	return n, work.Wait()
}

// prefixed is the part of a bucket whose keys have a prefix.
type prefixed struct {
	bucket storage.Bucket
	prefix string
}

func (b prefixed) Put(ctx context.Context, key string, body []byte) error {
	return b.bucket.Put(ctx, b.prefix+key, body)
}

func (b prefixed) Get(ctx context.Context, key string, off int64, p []byte) error {
	return b.bucket.Get(ctx, b.prefix+key, off, p)
}

func (b prefixed) Size(ctx context.Context, key string) (int64, error) {
	return b.bucket.Size(ctx, b.prefix+key)
}

func (b prefixed) Delete(ctx context.Context, key string) error {
	return b.bucket.Delete(ctx, b.prefix+key)
}

func (b prefixed) List(ctx context.Context, prefix, after string) iter.Seq2[storage.Object, error] {
	if after != "" {
		after = b.prefix + after
	}
	return func(yield func(storage.Object, error) bool) {
		for o, err := range b.bucket.List(ctx, b.prefix+prefix, after) {
			o.Key = strings.TrimPrefix(o.Key, b.prefix)
			if !yield(o, err) {
				return
			}
		}
	}
}

// IsDamage reports whether a read has failed because of the object itself, and not the way to the bucket.
func IsDamage(err error) bool {
	return errors.Is(err, storage.ErrNotExist) || errors.Is(err, storage.ErrCorrupt)
}

// unlisted is a bucket that seems empty to List, so that a backup reuses none of its objects.
type unlisted struct{ storage.Bucket }

func (unlisted) List(context.Context, string, string) iter.Seq2[storage.Object, error] {
	return func(func(storage.Object, error) bool) {}
}
