package writeback

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/internal/traffic/transfer"
	"github.com/spokefs/spokefs/internal/traffic/wanlimit"
	"github.com/spokefs/spokefs/storage"
)

// upload stores a version at the hub. It waits for the parts of the base that it has to fetch, just as it waits
// for the hub to take the new blobs.
func (w *Writer) upload(ctx context.Context, v *content.Version, put content.Putter) (c namespace.Content, err error) {
	ctx = wanlimit.Essential(ctx)
	err = w.Hub.Refetch(ctx, 0, func() (err error) {
		c, err = w.content.Upload(ctx, v, put)
		return err
	})
	return c, err
}

// uplink is the part of a session's Blobs that it has if it crosses a network.
type uplink interface {
	// LinkIsLimit reports whether the link, rather than this node, has recently held up uploads.
	LinkIsLimit() bool
	// UploadWindow returns how many bytes, in Puts of the given size, keep the link busy.
	UploadWindow(batch int) int64
	// HasBacklog reports whether enough Puts wait for the link already.
	HasBacklog() bool
}

// uplink returns the link of the current session, or nil.
func (w *Writer) uplink() uplink {
	link, _ := w.Hub.Current().Blobs.(uplink)
	return link
}

// densePays implements content.Config.DensePays.
func (w *Writer) densePays() bool {
	link := w.uplink()
	return link != nil && link.LinkIsLimit()
}

// deltasPay implements content.Config.DeltasPay.
func (w *Writer) deltasPay() (up, down bool) {
	link, ok := w.Hub.Current().Blobs.(interface{ DeltasPay() (up, down bool) })
	if !ok {
		return false, false
	}
	return link.DeltasPay()
}

// leastUploadWindow is what may be in flight to a far hub before the link has been measured, in bytes.
const leastUploadWindow = 256 << 20

// uploadWindow implements content.Config.UploadWindow.
func (w *Writer) uploadWindow() int64 {
	link := w.uplink()
	if link == nil { // a hub's own spoke hands its batches straight to the pack writers
		return w.cfg.UploadWindow
	}
	window := link.UploadWindow(w.cfg.UploadBatch)
	if w.Meta.Contact().RoundTrip >= farHub { // near the hub, more would only take memory
		window = max(window, leastUploadWindow)
	}
	return min(window, w.cfg.UploadWindow)
}

// hasBacklog implements content.Config.HasBacklog.
func (w *Writer) hasBacklog() bool {
	link := w.uplink()
	return link != nil && link.HasBacklog()
}

// PutNow is the Putter for a file that somebody waits for.
func (w *Writer) PutNow(ctx context.Context, blobs []storage.Blob, about content.About) error {
	if about.Last && about.Bytes <= maxSmallUpload {
		return w.small.Put(ctx, blobs, func() error { return w.putAlone(ctx, blobs, about) })
	}
	return w.putAlone(ctx, blobs, about)
}

// The link runs only smallUploads Puts of up to maxSmallUpload bytes at once.
const (
	smallUploads   = 8
	maxSmallUpload = 1 << 20
)

// putAlone uploads the blobs of one file.
func (w *Writer) putAlone(ctx context.Context, blobs []storage.Blob, about content.About) error {
	if about.New && about.Bytes <= maxUnasked && w.Meta.Contact().RoundTrip >= farHub {
		return w.PutWith(ctx, func(to transfer.Blobs) error { return to.Put(ctx, storage.Upload, blobs) })
	}
	return w.putBlobs(ctx, blobs)
}

// If the hub is far, sending a few bytes that it probably lacks is quicker than asking first.
const (
	maxUnasked = 256 << 10
	farHub     = 10 * time.Millisecond
)

// putBlobs uploads the blobs that the hub lacks.
func (w *Writer) putBlobs(ctx context.Context, blobs []storage.Blob) error {
	return w.PutWith(ctx, func(to transfer.Blobs) error { return transfer.PutMissing(ctx, to, blobs) })
}

// PutWith runs an upload, and repeats it through outages. A full bucket is one too: somebody will make room, and the writes
// are safe in the journal meanwhile.
func (w *Writer) PutWith(ctx context.Context, put func(transfer.Blobs) error) error {
	defer w.Waits.Begin("the hub to store an upload").End()
	defer w.UsePins()(false) // a batch can outlast the flushes that have joined it
	var pause time.Duration
	for {
		ss, err := w.Hub.AwaitSession(ctx)
		if err == nil {
			err = put(w.content.WithDeltas(timedBlobs{ss.Blobs, w}))
		}
		if err == nil {
			w.stored.Add(1)
			w.refused.Store(false)
		}
		outage := errors.Is(err, storage.ErrUnavailable) || errors.Is(err, storage.ErrNoSpace) || fabric.CodeOf(err) == fabric.Unavailable
		if outage || err == nil {
			w.failures.note(w.Now(), outage)
		}
		mayPass := outage || errors.Is(err, fabric.Fenced) // the next session may take it
		if !mayPass || !env.Backoff(ctx, &pause) {
			return err
		}
	}
}

// failedUploads is the run of uploads that have failed since one last succeeded.
type failedUploads struct {
	mu          sync.Mutex
	running     bool
	first, last fabric.Instant
}

func (f *failedUploads) note(now fabric.Instant, failed bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !failed || !f.running {
		f.first = now
	}
	f.last = now
	f.running = failed
}

// UploadsFailing returns the time from the first to the latest upload that has failed since one last succeeded.
func (w *Writer) UploadsFailing() time.Duration {
	w.failures.mu.Lock()
	defer w.failures.mu.Unlock()
	return w.failures.last.Sub(w.failures.first)
}

// timedBlobs tells the window of each upload.
type timedBlobs struct {
	transfer.Blobs
	w *Writer
}

// Put implements transfer.Blobs.
func (t timedBlobs) Put(ctx context.Context, class storage.Class, blobs []storage.Blob, _ ...*[]byte) error {
	u := order.Upload{Began: t.w.Now()}
	for i := range blobs {
		u.Bytes += int64(len(blobs[i].Data))
	}
	err := t.Blobs.Put(ctx, class, blobs)
	if err == nil {
		u.Ended = t.w.Now()
		t.w.Window.Add(u)
	}
	return err
}
