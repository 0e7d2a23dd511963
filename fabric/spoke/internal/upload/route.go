package upload

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
)

// putMissing uploads the blobs that the hub lacks.
func (u *Uploader) putMissing(ctx context.Context, blobs []storage.Blob) error {
	return u.WithHub(ctx, func(to transfer.Blobs) error { return transfer.PutMissing(ctx, to, blobs) })
}

// putAll uploads blobs without asking first.
func (u *Uploader) putAll(ctx context.Context, blobs []storage.Blob) error {
	return u.WithHub(ctx, func(to transfer.Blobs) error { return to.Put(ctx, storage.Upload, blobs) })
}

// routeOf returns the layers that every Put of a session passes.
func (u *Uploader) routeOf(ss *remote.Session) transfer.Blobs {
	return u.Content.WithDeltas(timedBlobs{ss.Blobs, u})
}

// WithHub runs a step of an upload, and repeats it through outages. A full bucket is one too: somebody will make room, and the
// writes are safe in the journal meanwhile.
func (u *Uploader) WithHub(ctx context.Context, step func(transfer.Blobs) error) error {
	defer u.Waits.Begin("the hub to store an upload").End()
	endPins := u.UsePins() // a bundle can outlast the flushes that have joined it
	defer endPins(false)
	var pause time.Duration
	for {
		ss, err := u.Hub.AwaitSession(ctx)
		if err == nil {
			err = step(u.routeOf(ss))
		}
		outage := errors.Is(err, storage.ErrUnavailable) || errors.Is(err, storage.ErrNoSpace) || fabric.CodeOf(err) == fabric.Unavailable
		if outage || err == nil {
			u.outcomes.note(u.Now(), outage)
		}
		mayPass := outage || errors.Is(err, fabric.Fenced) // the next session may take it
		if !mayPass {
			return err
		}
		if !env.Backoff(ctx, &pause) {
			return err
		}
	}
}

// outcomes counts the steps that have succeeded, and times the run of those that have failed since.
type outcomes struct {
	mu          sync.Mutex // guards the fields below
	stored      int64
	failing     bool           // the latest step has met an outage
	first, last fabric.Instant // of the run of failures; equal after a success
}

func (o *outcomes) note(now fabric.Instant, failed bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !failed {
		o.stored++
	}
	if !failed || !o.failing {
		o.first = now
	}
	o.last = now
	o.failing = failed
}

// Stored returns how many batches of blobs the hub has accepted.
func (u *Uploader) Stored() int64 {
	u.outcomes.mu.Lock()
	defer u.outcomes.mu.Unlock()
	return u.outcomes.stored
}

// Failing returns the time from the first to the latest upload that has failed since one last succeeded.
func (u *Uploader) Failing() time.Duration {
	u.outcomes.mu.Lock()
	defer u.outcomes.mu.Unlock()
	return u.outcomes.last.Sub(u.outcomes.first)
}

// timedBlobs tells the Window of each Put.
type timedBlobs struct {
	transfer.Blobs
	u *Uploader
}

// Put implements transfer.Blobs.
func (t timedBlobs) Put(ctx context.Context, class storage.Class, blobs []storage.Blob, owned ...*[]byte) error {
	timed := order.Upload{Began: t.u.Now()}
	for i := range blobs {
		timed.Bytes += int64(len(blobs[i].Data))
	}
	err := t.Blobs.Put(ctx, class, blobs, owned...)
	if err == nil {
		timed.Ended = t.u.Now()
		t.u.Window.Add(timed)
	}
	return err
}
