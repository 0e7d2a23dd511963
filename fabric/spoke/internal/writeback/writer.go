// Package writeback takes a file's writes through the journal to the hub. A write acquires W, reserves quota, appends a record and
// invalidates the node's other observers. A flush later uploads the file and publishes it.
//
// The invariant: an acknowledged write leaves the journal only when it is published, when the hub has a parked copy, or when
// nobody can read the file any more.
//
// # The way of a write
//
//  1. [Writer.Write] appends a record to the journal, and lays it over the content in the file's dirty.File. The oldest unpublished
//     record of a file also gets a dirty.Note, which tells a replay what content lies under the writes.
//  2. A flush begins in [Writer.RunFlusher] when the file is closed or has lingered, in [Writer.FlushFollowed] when a change of
//     names waits for the file, in [Writer.Sync] for an fsync, or in [Writer.Flush] for other callers, such as a recall. All of
//     them run flushVersion, and flush.go has the remaining steps in their order.
//  3. tryFlush takes a dirty.Snapshot of the file, which is unrelated to a namespace's snapshots. Package content cuts it into blobs,
//     and package upload stores those at the hub. A file of up to fabric.MaxInline bytes has no blobs, and travels in its publish.
//  4. publish sends a namespace.Publish, and waits for the hub's answer. If deferred ops touch or follow the file, it stages the
//     publish instead. changes.Sender.RunBatches then sends it in a batch of those ops, on another goroutine.
//  5. The command goes through remote.Client and wire.Conn to hub.Session.Apply, which commits it. The comment of package hub lists
//     those steps, and says how other nodes get the new content.
//  6. If the hub has accepted the publish, finishFlush makes the snapshot the file's base, and frees its records. Otherwise
//     checkRefusal decides whether the flush starts over or fails, or the writes are parked or dropped.
//
// # The way of an fsync
//
// changes.Sender.Commit finds the deferred ops that the fsync covers, and calls [Writer.Commit]. Under durable=spoke, that syncs the
// journal and gets a dirty marker (commitToJournal). Otherwise, or if that is not enough, it runs steps 2 to 6 through
// [Writer.Sync], and then waits until the hub has the ops too (commitToHub).
//
// # What is repeated
//
// Four nested loops repeat parts of a flush, each for its own reason. From the outside in:
//   - [Writer.Sync] repeats the whole flush after an outage or a lost session. The background flushes are repeated too.
//   - flushVersion takes a new snapshot if the last one was outdated.
//   - uploadAndPublish uploads the same snapshot again if its root has lost its pin.
//   - uploadAndPublish sends the same publish again if another part of its batch has failed.
//
// Below those, the packages upload and remote repeat single calls to the hub.
//
// # Locks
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
	"github.com/spokefs/spokefs/fabric/spoke/internal/upload"
)

// Config has the fields of spoke.Config that concern writes.
type Config struct {
	Linger, FullWait time.Duration
}

// Hub is what this package needs of remote.Client.
type Hub interface {
	AwaitSession(context.Context) (*remote.Session, error)
	Submit(context.Context, *remote.Requester, []namespace.Op, func([]namespace.OpResult)) ([]namespace.OpResult, bool, error)
	SendOnPublishSlot(*remote.Session, fabric.Ino, ...namespace.Op) (namespace.OpResult, error)
	SendRepeatable(context.Context, fabric.Ino, namespace.Op) (namespace.OpResult, error)
	RequesterOf(context.Context) *remote.Requester
	CheckWanted(context.Context) error
	Resolver() remote.Resolver
	AcquireWrite(context.Context, rights.Want) (namespace.Inode, error)
	HasMarker(context.Context, fabric.Ino) (bool, error)
}

// Deps are the parts that a Writer uses.
type Deps struct {
	*env.Env
	Meta      *meta.Cache
	Journal   *journaling.Journal
	Chunks    *cache.Store
	Observers *observers.Set
	Closed    *order.Tracker // the files that each writer has closed
	Jobs      *jobs.Table
	Locks     *locktable.Current
	Content   *content.Store
	Uploads   *upload.Uploader
	Hub       Hub
	Quota     *quota.Bytes
	Orphans   *orphans.Releaser
	Commands  *commands.Runner
	// FailKeptOpens is as in spoke.Deps, and never nil.
	FailKeptOpens func(fabric.Ino)
}

// Writer writes and flushes the files of one namespace. It is safe for concurrent use. It has no lock and no list of files: Meta
// knows which files are dirty, and each dirty.File has its own state.
type Writer struct {
	Deps
	cfg  Config
	work env.Signal // wakes RunFlusher

	written     atomic.Int64                   // bytes, by clients
	diskRefused atomic.Pointer[fabric.Instant] // when a full disk last made a write fail
	// refusedAt is the value that Uploads.Stored had when the latest flush was refused. It is nil if that flush was not refused.
	// A flush that ends in an outage leaves it as it is.
	refusedAt atomic.Pointer[int64]
	// storedByGrowing counts the bytes that growing flushes have uploaded and not yet published. See growWithWrites.
	storedByGrowing atomic.Int64
}

// New returns a Writer, whose background flushes begin with RunFlusher.
func New(cfg Config, d Deps) *Writer { return &Writer{Deps: d, cfg: cfg, work: env.NewSignal()} }

// Written returns how many bytes clients have written.
func (w *Writer) Written() int64 { return w.written.Load() }

// Wake makes the background look for files that are due.
func (w *Writer) Wake() { w.work.Raise() }

// DiscardFile drops a file's unpublished changes, because the hub has them or no longer has the file.
func (w *Writer) DiscardFile(f *dirty.File) { w.Orphans.Free(w.Meta.Discard(f)) }
