// Package upload stores the blobs of files at the hub. It decides how much is in flight, which files share a Put, and how a Put
// outlasts an outage. It knows nothing of rights, journal records or publishes.
//
// The invariant: an upload succeeds only if the hub has stored or pinned all of its blobs, and it stores a manifest node only after
// the node's children.
//
// # The way of a blob
//
//  1. Package content cuts a file into blobs, and hands them to a stream (stream.go), which is its content.Sink.
//  2. The stream takes their memory from the budget (budget.go), and sends a batch whenever one is full.
//  3. A file's last batch may share its Put with those of other files: in a bundle if nobody waits for it (bundle.go), and otherwise
//     only if it would have to queue (putqueue.go).
//  4. Every Put takes the route to the hub (route.go), which leaves out what the hub has, makes deltas, and retries.
package upload

import (
	"context"
	"errors"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/budget"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer/wanlimit"
)

// Config has the fields of spoke.Config that concern uploads.
type Config struct {
	Batch, Bundle, Bundles, Flushes int
	Window                          int64
	Quiet                           time.Duration
}

// Hub is what this package needs of remote.Client.
type Hub interface {
	AwaitSession(context.Context) (*remote.Session, error)
	Current() *remote.Session
	SendRepeatable(context.Context, fabric.Ino, namespace.Op) (namespace.OpResult, error)
	Refetch(ctx context.Context, limit time.Duration, call func() error) error
}

// Deps are the parts that an Uploader uses.
type Deps struct {
	*env.Env
	Content *content.Store
	Hub     Hub
	Link    Link
	// Memory is shared by the uploads of all namespaces. nil means no limit.
	Memory *budget.Share
}

// Uploader uploads the files of one namespace. It is safe for concurrent use.
type Uploader struct {
	Deps
	// Window measures the uploads, to say how many bytes of closed files a writer may have left to send.
	Window order.Window
	// Slots limits the uploads that nobody waits for.
	Slots Slots

	cfg       Config
	budget    byteBudget
	bundles   *bundler  // for the last batches that nobody waits for
	small     *putQueue // for the small last batches that somebody waits for
	outcomes  outcomes
	published publishedRoots
	pinUsers  pinUsers
}

// New returns an Uploader, which works until d.Ctx ends.
func New(cfg Config, d Deps) *Uploader {
	u := &Uploader{Deps: d, Slots: newSlots(cfg.Flushes), cfg: cfg}
	u.bundles = newBundler(u.Ctx, shareConfig{
		Bytes: cfg.Bundle, Puts: cfg.Bundles, Quiet: cfg.Quiet, Busy: u.Slots.isCutting, Store: u.putMissing, Go: u.Go,
	})
	u.small = newPutQueue(u.Ctx, shareConfig{Bytes: cfg.Bundle, Puts: smallPuts, Store: u.putMissing, Go: u.Go})
	u.budget = byteBudget{batch: cfg.Batch, maxWindow: cfg.Window, link: d.Link, memory: d.Memory, crowded: u.Hurry}
	return u
}

// Pace says how long the last blobs of a file may wait for those of other files.
type Pace uint8

const (
	// Awaited is for a file that somebody waits for. It shares a Put only if it would have to queue anyway.
	Awaited Pace = iota
	// Alone is for a file that is still being written. It shares none, because the file's next upload follows.
	Alone
	// Bundled lets the blobs wait for a bundle to fill.
	Bundled
)

// Options says how one file is uploaded. The zero value is for a caller that waits.
type Options struct {
	Pace Pace
	// IsAwaited reports whether somebody has begun to wait for the file, so that its bundle must leave. Bundled needs it.
	IsAwaited func() bool
	// Joined is called when the file has joined a bundle, and only waits from then on. Bundled needs it.
	Joined func()
	// Stored, if not nil, is told the bytes of each batch that the hub has stored. Calls may overlap.
	Stored func(bytes int)
}

// Upload turns a version into content that can be published: inline if it is small, otherwise chunks and manifest nodes that are
// stored at the hub. It waits through outages, both for the parts of the base that it has to fetch and for the hub to take the blobs.
func (u *Uploader) Upload(ctx context.Context, v *content.Version, opt Options) (c namespace.Content, err error) {
	ctx = wanlimit.Essential(ctx)
	err = u.Hub.Refetch(ctx, 0, func() (err error) {
		c, err = u.tryUpload(ctx, v, opt)
		return err
	})
	return c, err
}

func (u *Uploader) tryUpload(ctx context.Context, v *content.Version, opt Options) (namespace.Content, error) {
	if v.Size <= fabric.MaxInline {
		return u.Content.Inline(ctx, v)
	}
	cut := func(whole bool) (namespace.Content, error) {
		out := u.newStream(ctx, opt, v.Sent)
		defer out.close()
		return u.Content.Cut(ctx, v, whole, out)
	}
	c, err := cut(v.Whole)
	if errors.Is(err, storage.ErrInvalid) && !v.Base.Root.IsZero() {
		return cut(true) // another site has replaced the base long ago, and the hub has collected it
	}
	return c, err
}

// Compose returns an empty Composer for a caller that waits. end stops the Puts that are still running, and must be called.
func (u *Uploader) Compose(ctx context.Context) (_ *content.Composer, end func()) {
	out := u.newStream(ctx, Options{}, nil)
	return u.Content.Compose(ctx, out), out.close
}

// Hurry sends the bundle that is waiting for more files.
func (u *Uploader) Hurry() { u.bundles.flush() }
