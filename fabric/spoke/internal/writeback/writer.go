// Package writeback takes a file's writes through the journal to the hub. A write acquires W, reserves quota, appends a record and
// invalidates the node's other observers. A flush later uploads the file and publishes it.
//
// The invariant: an acknowledged write leaves the journal only when it is published, when the hub has a parked copy, or when
// nobody can read the file any more.
//
// # The way of a write
//
//  1. [Writer.Write] appends a record to the journal, and lays it over the content in the file's dirty.File.
//  2. A flush begins in [Writer.RunFlusher] when the file is closed or has lingered, in [Writer.FlushFollowed] when a change of
//     names waits for the file, or in [Writer.Sync] or [Writer.Flush] for a caller. All of them run flushVersion.
//  3. The flush takes a snapshot of the file, and content.Store.Upload stores its blobs at the hub. A tiny file has none.
//  4. The flush sends a namespace.Publish. If deferred ops touch or follow the file, the flush stages the publish instead, and
//     package changes sends it in a batch of those ops.
//  5. finishFlush makes the snapshot the file's base, and frees its records.
//
// A file's Flush lock is taken before its Writing lock, and both before the lock of the metadata cache.
package writeback

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/commands"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
	"github.com/spokefs/spokefs/fabric/spoke/internal/journaling"
	"github.com/spokefs/spokefs/fabric/spoke/internal/locktable"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/fabric/spoke/internal/observers"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/fabric/spoke/internal/orphans"
	"github.com/spokefs/spokefs/fabric/spoke/internal/quota"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
	"github.com/spokefs/spokefs/storage/chunk"
)

// Config has the fields of spoke.Config that concern writes.
type Config struct {
	Flushes, UploadBatch, Bundle, Bundles int
	UploadWindow                          int64
	Linger, Quiet, FullWait               time.Duration
}

// Hub is what this package needs of remote.Client.
type Hub interface {
	AwaitSession(context.Context) (*remote.Session, error)
	Current() *remote.Session
	Submit(context.Context, *remote.Requester, []namespace.Op, func([]namespace.OpResult)) ([]namespace.OpResult, bool, error)
	SendOnPublishSlot(*remote.Session, fabric.Ino, ...namespace.Op) (namespace.OpResult, error)
	SendRepeatable(context.Context, fabric.Ino, namespace.Op) (namespace.OpResult, error)
	RequesterOf(context.Context) *remote.Requester
	CheckWanted(context.Context) error
	Resolver() remote.Resolver
	AcquireWrite(context.Context, rights.Want) (namespace.Inode, error)
	HasMarker(context.Context, fabric.Ino) (bool, error)
	Refetch(ctx context.Context, limit time.Duration, call func() error) error
}

// Deps are the parts that a Writer uses.
type Deps struct {
	*env.Env
	Meta      *meta.Cache
	Journal   *journaling.Journal
	Chunks    *cache.Store
	Observers *observers.Set
	Closed    *order.Tracker
	Jobs      *jobs.Table
	Locks     *locktable.Current
	Hasher    *chunk.Hasher
	Hub       Hub
	Quota     *quota.Bytes
	Orphans   *orphans.Releaser
	Commands  *commands.Runner
	// FailKeptOpens is as in spoke.Deps, and never nil.
	FailKeptOpens func(fabric.Ino)
}

// Writer writes and flushes the files of one namespace. It is safe for concurrent use.
type Writer struct {
	Deps
	// Window measures the uploads, to say how many bytes of closed files a writer may have left to send.
	Window order.Window

	cfg     Config
	content *content.Store
	batcher *content.Batcher
	small   *content.PutQueue

	work          env.Signal
	chunkingSlots chan struct{} // semaphore for files that are being cut into chunks
	inlineSlots   chan struct{} // semaphore for files small enough to travel in their publish
	followedSlots chan struct{} // like chunkingSlots, for files that changes wait for

	published publishedRoots
	pinUsers  pinUsers
	failures  failedUploads

	written     atomic.Int64                   // bytes, by clients
	stored      atomic.Int64                   // batches of blobs that the hub has accepted; a measure of progress
	refused     atomic.Bool                    // the latest flush has failed, and not because of an outage
	diskRefused atomic.Pointer[fabric.Instant] // when a full disk last made a write fail
	// storedByGrowing counts the bytes that growing flushes have uploaded and not yet published. See growWithWrites.
	storedByGrowing atomic.Int64
}

// New returns a Writer, whose background flushes begin with RunFlusher. It completes store, and makes the content.Store with it.
func New(cfg Config, d Deps, store content.Config) *Writer {
	w := &Writer{
		Deps: d, cfg: cfg, work: env.NewSignal(),
		chunkingSlots: make(chan struct{}, cfg.Flushes),
		followedSlots: make(chan struct{}, cfg.Flushes),
		inlineSlots:   make(chan struct{}, 4*remote.PublishSlots),
	}
	store.UploadBatch = cfg.UploadBatch
	store.UploadWindow = w.uploadWindow
	store.HasBacklog = w.hasBacklog
	store.DensePays = w.densePays
	store.DeltasPay = w.deltasPay
	store.Go = func(run func(context.Context)) { w.Go(func() { run(w.Ctx) }) }
	store.Crowded = func() { w.batcher.Flush() }
	w.content = content.New(store, w.Hasher, w.Chunks, w.Journal.Journal)
	w.Chunks.SetBases(w.content.TakeBase)
	w.batcher = content.NewBatcher(w.Ctx, content.BatchConfig{
		Bytes: cfg.Bundle, Batches: cfg.Bundles, Quiet: cfg.Quiet, Store: w.putBlobs, Go: w.Go,
		Busy: func() bool { return len(w.chunkingSlots)+len(w.followedSlots) > 0 },
	})
	w.small = content.NewPutQueue(w.Ctx, content.BatchConfig{Bytes: cfg.Bundle, Batches: smallUploads, Store: w.putBlobs, Go: w.Go})
	return w
}

// Content returns the store from which files are read.
func (w *Writer) Content() *content.Store { return w.content }

// Written returns how many bytes clients have written.
func (w *Writer) Written() int64 { return w.written.Load() }

// Wake makes the background look for files that are due.
func (w *Writer) Wake() { w.work.Raise() }

// HurryUploads sends the bundle of uploads that is waiting for more files.
func (w *Writer) HurryUploads() { w.batcher.Flush() }

// DiscardFile drops a file's unpublished changes, because the hub has them or no longer has the file.
func (w *Writer) DiscardFile(f *dirty.File) { w.Orphans.Free(w.Meta.Discard(f)) }
