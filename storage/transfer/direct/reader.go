package direct

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/internal/bufpool"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
)

const (
	// maxAhead limits a node's requests for read-ahead and prefetch, and maxDemand those that clients wait for.
	maxAhead  = 128
	maxDemand = 32
	// perFetch limits the requests of one fetch.
	perFetch = 16
	// usableFor is how long after asking for a URL a request may begin. The rest of Lifetime allows for a hub whose clock is behind.
	usableFor = Lifetime / 2
)

// Locate asks the hub for the ranges of up to MaxRefs blobs. The hub leaves out those that it must serve itself.
type Locate func(ctx context.Context, refs []storage.Ref) ([]Range, error)

// Reader reads blobs from the bucket for one spoke node. It does not verify them. It is safe for concurrent use.
type Reader struct {
	access
	deps          Deps
	ahead, demand chan struct{} // semaphores for requests
}

// NewReader returns a Reader that reads no namespace until Allow is called.
func NewReader(deps Deps) *Reader {
	return &Reader{
		access: access{
			bucket: newClient(deps), log: deps.Log,
			failedLine: "direct read from the bucket failed; reading through the hub", worksLine: "direct reads from the bucket work again",
		},
		deps: deps, ahead: make(chan struct{}, maxAhead), demand: make(chan struct{}, maxDemand),
	}
}

// Fetch yields those of refs that it can read from the bucket, which may be none. Data is valid until the next iteration.
func (r *Reader) Fetch(
	ctx context.Context, namespace string, how transfer.Request, refs []storage.Ref, locate Locate,
) iter.Seq[storage.Blob] {
	return func(yield func(storage.Blob) bool) {
		if !r.isGranted(namespace) {
			return
		}
		refs, began := bulkRefs(how.Class, refs), time.Now()
		if len(refs) == 0 || !how.Direct.Allowed() || !r.allows(began) {
			return
		}
		how.Direct.Begin(func() { r.fail(began, errMismatch) })
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		f := &fetch{Reader: r, slots: r.ahead, out: make(chan delivery)}
		if how.Class == storage.Demand {
			f.slots = r.demand
		}
		var err error
		go func() {
			defer close(f.out)
			err = f.run(ctx, refs, locate)
		}()
		delivered := false
		for d := range f.out {
			if ctx.Err() == nil {
				delivered = true
				r.bytes.Add(int64(len(d.blob.Data)))
				if !how.Handover.Offer(d.buf, func() bool { return yield(d.blob) }) {
					cancel()
				}
			} else {
				bufpool.Put(d.buf)
			}
		}
		switch {
		case ctx.Err() != nil, isHubBusy(err):
		case err != nil:
			r.fail(began, err)
		case delivered:
			r.succeed(began)
		}
	}
}

var errMismatch = errors.New("a chunk from the bucket does not match its digest")

// fetch is one call of Reader.Fetch.
type fetch struct {
	*Reader
	slots chan struct{}
	out   chan delivery // must be read until it is closed
}

// delivery is a blob, and the pooled buffer that it is in.
type delivery struct {
	blob storage.Blob
	buf  *[]byte
}

// run reads the blobs that the hub locates, until the first error.
func (f *fetch) run(ctx context.Context, refs []storage.Ref, locate Locate) error {
	requests, ctx := errgroup.WithContext(ctx)
	requests.SetLimit(perFetch)
	for part := range slices.Chunk(refs, MaxRefs) {
		expires := time.Now().Add(usableFor)
		ranges, err := locate(ctx, part)
		if err == nil {
			err = check(ranges, len(part))
		}
		if err != nil {
			requests.Go(func() error { return err })
			break
		}
		for i := range ranges {
			requests.Go(func() error { return f.read(ctx, &ranges[i], part, expires) })
		}
	}
	return requests.Wait()
}

// read delivers the blobs of a range as they arrive. It leaves a range to the hub if its URL has waited for too long.
func (f *fetch) read(ctx context.Context, r *Range, refs []storage.Ref, expires time.Time) error {
	select {
	case f.slots <- struct{}{}:
		defer func() { <-f.slots }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if time.Now().After(expires) {
		return nil
	}
	body, err := f.bucket.get(ctx, r.URL, r.GetOff, r.GetLen)
	if err != nil {
		return err
	}
	defer body.Close()
	var plain io.Reader = body
	if r.Key != nil {
		if plain, err = f.deps.Decrypt(body, r.Key, r.Off); err != nil {
			return err
		}
	}
	for _, b := range r.Blobs {
		buf := bufpool.Get(int(b.Len))
		if _, err := io.ReadFull(plain, *buf); err != nil {
			bufpool.Put(buf)
			return fmt.Errorf("read the bucket's reply: %w", err)
		}
		f.out <- delivery{storage.Blob{Ref: refs[b.Index], Kind: b.Kind, Form: b.Form, Data: *buf}, buf}
	}
	return nil
}
