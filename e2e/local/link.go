package local

import (
	"context"
	"iter"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/startlist"
	"github.com/spokefs/spokefs/fabric/survey"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/transfer"
)

// Link carries the metadata of a spoke to the hub. It takes time and can be severed. Chunks arrive at once by default.
// It is meant for a testing/synctest bubble, where leases run out at no cost. It implements spoke.Connector.
type Link struct {
	beside
	rtt         time.Duration
	slowContent atomic.Bool
	slowEvents  atomic.Bool
	severed     atomic.Bool
	denied      atomic.Bool
	resultDelay atomic.Int64
	grantDelay  atomic.Int64
}

// Far starts a Volatile spoke behind a Link.
func (h *Hub) Far(name string, cfg spoke.Config, rtt time.Duration) (*Spoke, *Link) {
	h.t.Helper()
	l := &Link{beside: beside{h, name}, rtt: rtt}
	s := h.joinOn(disk.NewMem(), cfg, l)
	h.t.Cleanup(l.Heal)
	return s, l
}

// DefaultFar is Shaped with the default configuration, and a link that only delays.
func (h *Hub) DefaultFar(name string, rtt time.Duration) *Spoke {
	return h.Shaped(name, spoke.Config{}, ParseShape(h.t, rtt.String()), 64<<20)
}

// Sever loses all messages, those on their way too, until Heal.
func (l *Link) Sever() { l.severed.Store(true) }

// Heal ends that.
func (l *Link) Heal() { l.severed.Store(false) }

// Deny says whether Denied takes the place of all messages, as when a grant is withdrawn.
func (l *Link) Deny(on bool) { l.denied.Store(on) }

// DelayContent makes fetches of content take a round trip too, from the next session on.
func (l *Link) DelayContent() { l.slowContent.Store(true) }

// DelayEvents makes a recall and its ack take a whole round trip. The time is added to the ack.
func (l *Link) DelayEvents() { l.slowEvents.Store(true) }

// DelayNextGrant holds back the reply to the next Acquire, so that other messages overtake it.
func (l *Link) DelayNextGrant(by time.Duration) { l.grantDelay.Store(int64(by)) }

// DelayNextResult is DelayNextGrant for the next Apply.
func (l *Link) DelayNextResult(by time.Duration) { l.resultDelay.Store(int64(by)) }

// cross takes one message over the link.
func (l *Link) cross() error {
	if time.Sleep(l.rtt / 2); l.severed.Load() {
		return fabric.Unavailable
	}
	if l.denied.Load() {
		return fabric.Denied
	}
	return nil
}

// trip makes a call at the other end.
func (l *Link) trip(call func() error) error {
	if err := l.cross(); err != nil {
		return err
	}
	err := call()
	if lost := l.cross(); lost != nil {
		return lost
	}
	return err
}

// Connect implements spoke.Connector.
func (l *Link) Connect(ctx context.Context, old namespace.Ticket) (link spoke.Link, err error) {
	err = l.trip(func() error { link, err = l.beside.Connect(ctx, old); return err })
	link.Hub = farHub{link.Hub, l}
	if l.slowContent.Load() {
		link.Blobs = farBlobs{link.Blobs, l}
	}
	return link, err
}

// farHub is a session behind a Link.
type farHub struct {
	spoke.Hub
	l *Link
}

// Renew implements spoke.Hub.
func (h farHub) Renew(ctx context.Context, dropped fabric.Term, open []fabric.Ino) (lease rights.Lease, err error) {
	err = h.l.trip(func() error { lease, err = h.Hub.Renew(ctx, dropped, open); return err })
	return lease, err
}

// Acquire implements spoke.Hub.
func (h farHub) Acquire(ctx context.Context, w []rights.Want) (g []rights.Grant, n []namespace.Inode, err error) {
	delay := time.Duration(h.l.grantDelay.Swap(0))
	err = h.l.trip(func() error { g, n, err = h.Hub.Acquire(ctx, w); return err })
	time.Sleep(delay)
	return g, n, err
}

// Lookup implements spoke.Hub.
func (h farHub) Lookup(ctx context.Context, dir fabric.Ino, path []string, want int) (g []rights.Grant, f []namespace.Found, err error) {
	err = h.l.trip(func() error { g, f, err = h.Hub.Lookup(ctx, dir, path, want); return err })
	return g, f, err
}

// Access implements spoke.Hub.
func (h farHub) Access(ctx context.Context, q namespace.AccessQuery) (page namespace.AccessPage, err error) {
	err = h.l.trip(func() error { page, err = h.Hub.Access(ctx, q); return err })
	return page, err
}

// Survey implements spoke.Hub.
func (h farHub) Survey(ctx context.Context, q survey.Query) (page survey.Page, err error) {
	err = h.l.trip(func() error { page, err = h.Hub.Survey(ctx, q); return err })
	return page, err
}

// FindStart implements spoke.Hub.
func (h farHub) FindStart(ctx context.Context, q startlist.Query) (a startlist.Answer, err error) {
	err = h.l.trip(func() error { a, err = h.Hub.FindStart(ctx, q); return err })
	return a, err
}

// AddStart implements spoke.Hub.
func (h farHub) AddStart(ctx context.Context, l startlist.List) error {
	return h.l.trip(func() error { return h.Hub.AddStart(ctx, l) })
}

// StatFS implements spoke.Hub.
func (h farHub) StatFS(ctx context.Context, dir fabric.Ino) (u fabric.Usage, err error) {
	err = h.l.trip(func() error { u, err = h.Hub.StatFS(ctx, dir); return err })
	return u, err
}

// List implements spoke.Hub.
func (h farHub) List(
	ctx context.Context, dir fabric.Ino, from fabric.Pos, n int,
) (g []rights.Grant, page []namespace.Dirent, eof bool, err error) {
	err = h.l.trip(func() error { g, page, eof, err = h.Hub.List(ctx, dir, from, n); return err })
	return g, page, eof, err
}

// Apply implements spoke.Hub.
func (h farHub) Apply(ctx context.Context, c namespace.Command) (g []rights.Grant, res namespace.Result, err error) {
	defer time.Sleep(time.Duration(h.l.resultDelay.Swap(0)))
	err = h.l.trip(func() error { g, res, err = h.Hub.Apply(ctx, c); return err })
	return g, res, err
}

// Release implements spoke.Hub.
func (h farHub) Release(ctx context.Context, g []rights.Grant) error {
	return h.l.trip(func() error { return h.Hub.Release(ctx, g) })
}

// Ack implements spoke.Hub.
func (h farHub) Ack(ctx context.Context, a []rights.Ack) error {
	if h.l.slowEvents.Load() {
		time.Sleep(h.l.rtt / 2)
	}
	return h.l.trip(func() error { return h.Hub.Ack(ctx, a) })
}

// Close implements spoke.Hub.
func (h farHub) Close(ctx context.Context) error {
	return h.l.trip(func() error { return h.Hub.Close(ctx) })
}

// Events implements spoke.Hub. They take no time.
func (h farHub) Events(ctx context.Context) iter.Seq2[rights.Message, error] {
	return func(yield func(rights.Message, error) bool) {
		for m, err := range h.Hub.Events(ctx) {
			if h.l.severed.Load() {
				err = fabric.Unavailable
			}
			if !yield(m, err) || err != nil {
				return
			}
		}
	}
}

// farBlobs is content behind a Link. Only fetches are delayed.
type farBlobs struct {
	transfer.Blobs
	l *Link
}

// Fetch implements transfer.Blobs.
func (b farBlobs) Fetch(ctx context.Context, how transfer.Request, refs []storage.Ref) iter.Seq2[storage.Blob, error] {
	time.Sleep(b.l.rtt)
	return b.Blobs.Fetch(ctx, how, refs)
}

// FetchRange implements transfer.Blobs.
func (b farBlobs) FetchRange(ctx context.Context, how transfer.Request, root storage.Ref, off, n int64) iter.Seq2[storage.Blob, error] {
	time.Sleep(b.l.rtt)
	return b.Blobs.FetchRange(ctx, how, root, off, n)
}
