package hubnode

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"log/slog"
	"sync/atomic"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/storage"
)

// countingBucket counts the requests to a bucket, because they cost money. Retries inside the S3 client are not
// counted. It also records why requests fail, since spokes learn only the kind of error.
type countingBucket struct {
	storage.Bucket
	puts, gets, heads, deletes, lists atomic.Int64
	slog                              *slog.Logger
	reading, writing                  atomic.Pointer[error] // the errors of the last GET and the last PUT; nil after a success
}

// record stores a request's outcome, and logs when failures begin and when they end.
func (c *countingBucket) record(ctx context.Context, fault *atomic.Pointer[error], err error) error {
	switch {
	case err == nil:
		if fault.Swap(nil) != nil {
			c.slog.Info("bucket requests succeed again")
		}
	case ctx.Err() != nil, errors.Is(err, storage.ErrNotExist), errors.Is(err, storage.ErrExist), errors.Is(err, storage.ErrCorrupt):
		// These concern the caller or a single object, not the bucket.
	case fault.Swap(&err) == nil:
		c.slog.Error("bucket requests are failing", "err", err)
	}
	return err
}

// fault returns why the last PUT or GET failed, or "".
func (c *countingBucket) fault() string {
	if err := cmp.Or(c.writing.Load(), c.reading.Load()); err != nil {
		return (*err).Error()
	}
	return ""
}

// listPageSize is the number of objects that one LIST request returns.
const listPageSize = 1000

// Put implements storage.Bucket.
func (c *countingBucket) Put(ctx context.Context, key string, body []byte) error {
	c.puts.Add(1)
	return c.record(ctx, &c.writing, c.Bucket.Put(ctx, key, body))
}

// Get implements storage.Bucket.
func (c *countingBucket) Get(ctx context.Context, key string, off int64, p []byte) error {
	c.gets.Add(1)
	return c.record(ctx, &c.reading, c.Bucket.Get(ctx, key, off, p))
}

// Size implements storage.Bucket.
func (c *countingBucket) Size(ctx context.Context, key string) (int64, error) {
	c.heads.Add(1)
	return c.Bucket.Size(ctx, key)
}

// Delete implements storage.Bucket.
func (c *countingBucket) Delete(ctx context.Context, key string) error {
	c.deletes.Add(1)
	return c.Bucket.Delete(ctx, key)
}

// List implements storage.Bucket.
func (c *countingBucket) List(ctx context.Context, prefix, after string) iter.Seq2[storage.Object, error] {
	return func(yield func(storage.Object, error) bool) {
		n := 0
		for o, err := range c.Bucket.List(ctx, prefix, after) {
			if n%listPageSize == 0 {
				c.lists.Add(1)
			}
			if n++; !yield(o, err) {
				return
			}
		}
	}
}

// Requests returns the number of requests that the hub has made to its bucket since it started.
func (h *Hub) Requests() admin.Requests {
	c := h.stored
	return admin.Requests{Puts: c.puts.Load(), Gets: c.gets.Load(), Heads: c.heads.Load(), Deletes: c.deletes.Load(), Lists: c.lists.Load(),
		Fault: c.fault()}
}
