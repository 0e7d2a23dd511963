package hubnode

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"log/slog"
	"strings"
	"sync/atomic"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/jobs"
	"github.com/spokefs/spokefs/fabric/observe"
	"github.com/spokefs/spokefs/internal/waits"
	"github.com/spokefs/spokefs/storage"
)

// countingBucket counts the requests to a bucket, because they cost money. Retries inside the S3 client are not
// counted. It also records why requests fail, since spokes learn only the kind of error. A request that succeeds
// is progress for the background job that made it.
type countingBucket struct {
	storage.Bucket
	puts, gets, heads, deletes, lists requestCounter
	slog                              *slog.Logger
	waits                             waits.Set
	reading, writing                  atomic.Pointer[error] // the errors of the last GET and the last PUT; nil after a success
}

// newCountingBucket returns b with its requests counted. meter may be nil.
func newCountingBucket(b storage.Bucket, meter *observe.Meter, log *slog.Logger) *countingBucket {
	c := &countingBucket{Bucket: b, slog: log}
	for name, counter := range map[string]*requestCounter{"put": &c.puts,
		"get": &c.gets, "head": &c.heads, "delete": &c.deletes, "list": &c.lists} {
		counter.op = meter.Op(observe.Bucket, name)
		counter.waits = &c.waits
		counter.awaited = "the bucket to answer a " + strings.ToUpper(name)
	}
	return c
}

// requestCounter counts one kind of request.
type requestCounter struct {
	atomic.Int64
	op      *observe.Op
	waits   *waits.Set
	awaited string
}

// measure makes a request that moves some bytes of an object.
func (c *requestCounter) measure(ctx context.Context, key string, bytes int, request func() error) error {
	c.Add(1)
	defer endWait(ctx, c.waits.Begin(c.awaited))
	call := c.op.BeginIn(ctx)
	err := request()
	call.End(resultOf(ctx, key, bytes, err))
	if err == nil {
		jobs.Progress(ctx)
	}
	return err
}

// endWait keeps a request that was canceled from passing for an answer of the bucket.
func endWait(ctx context.Context, w waits.Wait) {
	if ctx.Err() != nil {
		w.Abandon()
	} else {
		w.End()
	}
}

func resultOf(ctx context.Context, key string, bytes int, err error) observe.Result {
	switch {
	case err == nil:
		return observe.Result{Name: key, Bytes: int64(bytes)}
	case isBucketFault(ctx, err):
		return observe.Result{Name: key, Outcome: observe.Failed, Err: err}
	}
	return observe.Result{Name: key, Outcome: observe.Refused, Err: err}
}

// isBucketFault reports whether an error concerns the bucket, rather than the caller or a single object.
func isBucketFault(ctx context.Context, err error) bool {
	return ctx.Err() == nil && !errors.Is(err, storage.ErrNotExist) &&
		!errors.Is(err, storage.ErrExist) && !errors.Is(err, storage.ErrCorrupt)
}

// record stores a request's outcome, and logs when failures begin and when they end.
func (c *countingBucket) record(ctx context.Context, fault *atomic.Pointer[error], err error) error {
	switch {
	case err == nil:
		if fault.Swap(nil) != nil {
			c.slog.Info("bucket requests succeed again")
		}
	case isBucketFault(ctx, err) && fault.Swap(&err) == nil:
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
	return c.record(ctx, &c.writing, c.puts.measure(ctx, key, len(body), func() error { return c.Bucket.Put(ctx, key, body) }))
}

// ReleasesBodies implements storage.Releaser.
func (c *countingBucket) ReleasesBodies() storage.Bucket {
	if storage.ReleasesBodies(c.Bucket) {
		return c
	}
	return nil
}

// Get implements storage.Bucket.
func (c *countingBucket) Get(ctx context.Context, key string, off int64, p []byte) error {
	return c.record(ctx, &c.reading, c.gets.measure(ctx, key, len(p), func() error { return c.Bucket.Get(ctx, key, off, p) }))
}

// Size implements storage.Bucket.
func (c *countingBucket) Size(ctx context.Context, key string) (size int64, err error) {
	err = c.heads.measure(ctx, key, 0, func() (err error) {
		size, err = c.Bucket.Size(ctx, key)
		return err
	})
	return size, err
}

// Delete implements storage.Bucket.
func (c *countingBucket) Delete(ctx context.Context, key string) error {
	return c.deletes.measure(ctx, key, 0, func() error { return c.Bucket.Delete(ctx, key) })
}

// List implements storage.Bucket. A page's request lasts until its first object, because the rest is the caller's time.
func (c *countingBucket) List(ctx context.Context, prefix, after string) iter.Seq2[storage.Object, error] {
	return func(yield func(storage.Object, error) bool) {
		n := 0
		call, wait := c.lists.op.BeginIn(ctx), c.waits.Begin(c.lists.awaited)
		defer func() { endWait(ctx, wait) }()
		endPage := func(err error) {
			endWait(ctx, wait)
			wait = waits.Wait{}
			c.lists.Add(1)
			if err == nil {
				jobs.Progress(ctx)
			}
			call.End(resultOf(ctx, prefix, 0, err))
		}
		for o, err := range c.Bucket.List(ctx, prefix, after) {
			if n%listPageSize == 0 {
				endPage(err)
			}
			if n++; !yield(o, err) {
				return
			}
			if n%listPageSize == 0 {
				call, wait = c.lists.op.BeginIn(ctx), c.waits.Begin(c.lists.awaited)
			}
		}
		if n == 0 {
			endPage(nil)
		}
	}
}

// Requests returns the number of requests that the hub has made to its bucket since it started.
func (h *Hub) Requests() admin.Requests {
	c := h.bucket.stored
	return admin.Requests{Puts: c.puts.Load(), Gets: c.gets.Load(), Heads: c.heads.Load(), Deletes: c.deletes.Load(), Lists: c.lists.Load(),
		Fault: cmp.Or(h.keys.problem(), c.fault())}
}
