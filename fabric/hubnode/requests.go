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

// counted is a bucket that counts requests: they cost money. Those that the S3 client repeats by
// itself are not seen. It also tells the operator why requests fail: spokes hear only the kind of error.
type counted struct {
	storage.Bucket
	puts, gets, heads, deletes, lists atomic.Int64
	slog                              *slog.Logger
	reading, writing                  atomic.Pointer[error] // why the last GET and PUT failed; nil: they did not
}

// note keeps how a request ended, and logs when a fault begins and when it is over.
func (c *counted) note(ctx context.Context, fault *atomic.Pointer[error], err error) error {
	switch {
	case err == nil:
		if fault.Swap(nil) != nil {
			c.slog.Info("the bucket works again")
		}
	case ctx.Err() != nil, errors.Is(err, storage.ErrNotExist), errors.Is(err, storage.ErrExist), errors.Is(err, storage.ErrCorrupt):
		// That is about the caller, or about one object.
	case fault.Swap(&err) == nil:
		c.slog.Error("the bucket fails", "err", err)
	}
	return err
}

// fault is why the last PUT or GET failed, or "".
func (c *counted) fault() string {
	if err := cmp.Or(c.writing.Load(), c.reading.Load()); err != nil {
		return (*err).Error()
	}
	return ""
}

// pageOf is how many objects a request lists.
const pageOf = 1000

// Put implements storage.Bucket.
func (c *counted) Put(ctx context.Context, key string, body []byte) error {
	c.puts.Add(1)
	return c.note(ctx, &c.writing, c.Bucket.Put(ctx, key, body))
}

// Get implements storage.Bucket.
func (c *counted) Get(ctx context.Context, key string, off int64, p []byte) error {
	c.gets.Add(1)
	return c.note(ctx, &c.reading, c.Bucket.Get(ctx, key, off, p))
}

// Size implements storage.Bucket.
func (c *counted) Size(ctx context.Context, key string) (int64, error) {
	c.heads.Add(1)
	return c.Bucket.Size(ctx, key)
}

// Delete implements storage.Bucket.
func (c *counted) Delete(ctx context.Context, key string) error {
	c.deletes.Add(1)
	return c.Bucket.Delete(ctx, key)
}

// List implements storage.Bucket.
func (c *counted) List(ctx context.Context, prefix, after string) iter.Seq2[storage.Object, error] {
	return func(yield func(storage.Object, error) bool) {
		n := 0
		for o, err := range c.Bucket.List(ctx, prefix, after) {
			if n%pageOf == 0 {
				c.lists.Add(1)
			}
			if n++; !yield(o, err) {
				return
			}
		}
	}
}

// Requests says how many requests the hub has made to its bucket since it started.
func (h *Hub) Requests() admin.Requests {
	c := h.stored
	return admin.Requests{Puts: c.puts.Load(), Gets: c.gets.Load(), Heads: c.heads.Load(), Deletes: c.deletes.Load(), Lists: c.lists.Load(),
		Fault: c.fault()}
}
