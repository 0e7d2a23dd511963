// Package transfer has what the layers on a fetch's way tell each other, beyond its class and its refs. storage.Blobs is a released
// interface, so that travels in the context, as one Request.
//
// The released storage.QueueWatcher stays beside it, because package storage cannot import this one.
package transfer

import (
	"context"

	"github.com/spokefs/spokefs/internal/base/bufpool"
	"github.com/spokefs/spokefs/internal/traffic/bottleneck"
	"github.com/spokefs/spokefs/internal/traffic/delta"
	"github.com/spokefs/spokefs/internal/traffic/slicing"
	"github.com/spokefs/spokefs/storage"
)

// Request describes a transfer. Every field is optional, and a source may ignore any of them.
type Request struct {
	// From whoever wants the blobs:

	// Slices has the blocks that are needed of each chunk. A source that knows no slices yields whole chunks.
	Slices slicing.Wanted
	// Bases has older bytes that the reader has, for some of the chunks. A source may then yield those chunks as deltas.
	Bases delta.Bases
	// ReadOnce has the chunks that will be released after one read. The cache keeps those in memory while that has room.
	ReadOnce map[storage.Ref]bool
	// Essential means that the WAN budget must not refuse the transfer.
	Essential bool
	// BucketWait learns how long the fetches have waited for the bucket.
	BucketWait *bottleneck.BucketWait

	// From the layers below:

	// Spent gathers where the time of this one fetch goes.
	Spent *bottleneck.Fetch
	// Handover lets the cache keep the buffer in which a blob arrives.
	Handover *bufpool.Handover
	// Direct lets the cache report a wrong blob that came straight from the bucket.
	Direct *DirectRead
	// Namespace selects the tenant whose share of the link is charged.
	Namespace string
	// ReaderVerifies tells the hub that the spoke verifies what it gets, and asks again for what does not match.
	ReaderVerifies bool
	// AsBase tells the hub that the chunks are read only to make or apply deltas. It neither verifies nor caches them.
	AsBase bool
	// Copied is called by an upload that has its own copy of all the blobs, long before the bucket has stored them.
	// The caller may then reuse their buffers, so no layer in between may repeat the upload.
	Copied func()
}

type requestKey struct{}

// With returns a context that carries r in place of any earlier Request. To add to that one, change what Of returns.
func With(ctx context.Context, r Request) context.Context {
	return context.WithValue(ctx, requestKey{}, r)
}

// Of returns the Request that ctx carries, or the zero Request.
func Of(ctx context.Context) Request {
	r, _ := ctx.Value(requestKey{}).(Request)
	return r
}
