// Package transfer defines Blobs, the interface of every layer that chunks and manifest nodes pass between a cache and the bucket.
package transfer

import (
	"context"
	"iter"

	"github.com/spokefs/spokefs/internal/bufpool"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer/bottleneck"
	"github.com/spokefs/spokefs/storage/transfer/delta"
	"github.com/spokefs/spokefs/storage/transfer/slicing"
)

// Blobs stores the blobs of one namespace, which is the scope of deduplication. It has no Delete, because the hub collects whole
// packs. It must be safe for concurrent use.
type Blobs interface {
	// Fetch yields each blob once, in any order. Data is valid until the next iteration. A blob that cannot be read
	// yields its Ref and an error, and the rest follow. An error with a zero Ref ends the fetch.
	Fetch(ctx context.Context, how Request, refs []storage.Ref) iter.Seq2[storage.Blob, error]
	// FetchRange fetches the blobs needed for n bytes at off of a file, manifest nodes first. The hub walks the
	// manifest.
	FetchRange(ctx context.Context, how Request, root storage.Ref, off, n int64) iter.Seq2[storage.Blob, error]
	// Put returns once all blobs are durable. It returns ErrInvalid for a blob that does not match its Ref, and for a
	// manifest node whose children are neither stored nor earlier in blobs.
	//
	// owned are buffers of bufpool that hold the blobs' data. Put owns them: it may return them to the pool as soon as it has its
	// own copy, long before that is durable. So a caller that needs the data again, as for a second attempt, passes none.
	Put(ctx context.Context, c storage.Class, blobs []storage.Blob, owned ...*[]byte) error
	// Missing appends to dst the refs that must be uploaded, and pins the others for this session.
	Missing(ctx context.Context, refs, dst []storage.Ref) ([]storage.Ref, error)
}

// Request says how blobs are to be fetched. Every field but Class is optional, and a source may ignore it.
type Request struct {
	Class storage.Class

	// From whoever wants the blobs:

	// Slices has the blocks that are needed of each chunk. A source that knows no slices yields whole chunks.
	Slices slicing.Wanted
	// Bases has older bytes that the reader has, for some of the chunks. A source may then yield those chunks as deltas.
	Bases delta.Bases
	// Essential means that the WAN budget must not refuse the transfer.
	Essential bool
	// BucketWait learns how long the fetches have waited for the bucket.
	BucketWait *bottleneck.BucketWait
	// Queue is told when the fetch has to wait behind others.
	Queue QueueWatcher

	// From the layers below:

	// Spent gathers where the time of this one fetch goes.
	Spent *bottleneck.Fetch
	// Handover lets the cache keep the buffer in which a blob arrives.
	Handover *bufpool.Handover
	// Direct lets the cache report a wrong blob that came straight from the bucket.
	Direct *DirectRead
	// ReaderVerifies tells the hub that the spoke verifies what it gets, and asks again for what does not match. The hub then
	// verifies a chunk only from its second read on, or in the class Scrub.
	ReaderVerifies bool
	// AsBase tells the hub that the chunks are read only to make or apply deltas. It neither verifies nor caches them.
	AsBase bool
}

// QueueWatcher is told when a fetch has to wait behind other transfers before it is sent. Meanwhile the caller may fetch some of
// the blobs with a more urgent class.
type QueueWatcher interface {
	// Queued is called when the transfer begins to wait.
	Queued()
	// Dequeued is called when the wait is over. It returns the blobs that are still wanted; for FetchRange, that is the root or
	// nothing.
	Dequeued() []storage.Ref
}
