// Package session keeps a spoke's session with the hub: it opens the session, renews its lease, answers its recalls, and replaces
// it when it is lost.
//
// The invariants: a recall is acknowledged only after kernels have dropped what the right covered and, for W, after the hub has
// the changes made under it. A new session begins only after the old one's locks have ended and its metadata is forgotten.
package session

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/locks"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/fabric/spoke/internal/observers"
	"github.com/spokefs/spokefs/fabric/spoke/internal/quota"
	"github.com/spokefs/spokefs/fabric/spoke/internal/recovery"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
	"github.com/spokefs/spokefs/fabric/spoke/internal/writeback"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/transfer"
)

// Opened is an open session and what the hub sent with it.
type Opened struct {
	Hub    remote.Hub
	Blobs  transfer.Blobs
	Info   namespace.Info
	Ticket namespace.Ticket
	Lease  rights.Leased
}

// Connect opens a session, or reopens that of an old ticket. It tries until ctx ends while the hub is unavailable. If it fails
// with a ticket, that session has been opened but cannot be used.
type Connect func(ctx context.Context, old namespace.Ticket) (Opened, error)

// Hub is what this package needs of remote.Client.
type Hub interface {
	Start(*remote.Session, rights.Leased, meta.Handler)
	Resolver() remote.Resolver
}

// Deps are the parts that a Keeper uses.
type Deps struct {
	*env.Env
	Meta        *meta.Cache
	Chunks      *cache.Store
	Observers   *observers.Set
	Hasher      *chunk.Hasher
	Hub         Hub
	Quota       *quota.Bytes
	Files       *writeback.Writer
	LockManager *locks.Manager
	Recovery    *recovery.Recoverer
}

// Keeper keeps the session of one namespace.
type Keeper struct {
	Deps
	connect Connect

	recalls, lost atomic.Int64
}

// New returns a Keeper without a session.
func New(d Deps, c Connect) *Keeper { return &Keeper{Deps: d, connect: c} }

// Counts returns how many recalls have come, and how many sessions were lost.
func (k *Keeper) Counts() (recalls, lost int64) { return k.recalls.Load(), k.lost.Load() }

// Start makes a session the current one. It does not listen for recalls yet.
func (k *Keeper) Start(o Opened) *remote.Session {
	k.Chunks.SetBlobs(o.Blobs)
	k.Quota.Reset()
	ss := remote.NewSession(k.Meta.NewSession(o.Ticket, o.Info.History, o.Lease.Lease), o.Hub, o.Blobs)
	k.Hub.Start(ss, o.Lease, handler{k, ss})
	k.Go(func() { k.runRenewals(ss) })
	k.Go(func() { k.runLeaseClock(ss) })
	return ss
}

// LeaseCheckEvery bounds how late a session notices that its lease is in jeopardy or has lapsed. It is far less than
// the time between those states.
const LeaseCheckEvery = 250 * time.Millisecond

// runLeaseClock tells the rights cache that time passes, even while a renewal is blocked.
func (k *Keeper) runLeaseClock(ss *remote.Session) {
	t := time.NewTicker(LeaseCheckEvery)
	defer t.Stop()
	for {
		select {
		case <-t.C:
			ss.Tick()
		case <-ss.Ctx.Done():
			return
		}
	}
}

// runRenewals renews the lease, and starts a new session when this one is lost.
func (k *Keeper) runRenewals(ss *remote.Session) {
	pause := time.Duration(0)
	for ss.Ctx.Err() == nil {
		err := k.renew(ss)
		switch {
		case env.SessionLost(err):
			k.Log.Warn("session lost", "epoch", ss.Ticket.Epoch)
			k.lost.Add(1)
			ss.Lose()
			k.Go(func() { k.replace(ss) })
			return
		case err != nil:
			if pause == 0 && ss.Ctx.Err() == nil {
				k.Log.Info("cannot renew the lease; trying again", "err", err)
			}
			if !env.Backoff(ss.Ctx, &pause) {
				return
			}
			continue
		}
		pause = 0
		wait, change := ss.NextRenewal()
		t := time.NewTimer(wait)
		select {
		case <-change: // timers stop while the machine is suspended, but the lease does not
		case <-t.C:
		case <-ss.Ctx.Done():
		}
		t.Stop()
	}
}

// renew sends one renewal, which also confirms the term.
func (k *Keeper) renew(ss *remote.Session) error {
	ctx, cancel := context.WithTimeout(ss.Ctx, 5*time.Second)
	defer cancel()
	r := ss.BeginRenewal()
	lease, err := ss.Hub.Renew(ctx, r.Term, r.Open)
	if err == nil {
		r.Finish(lease)
	}
	return err
}

// refusedPause is the time between attempts of a node that cannot get a session, because its access grant was withdrawn
// or its disk has no room for the ticket.
const refusedPause = 5 * time.Second

// replace opens a new session after the old one was lost. Chunks stay cached and metadata is dropped. Dirty
// data is published if nobody has changed the file, and parked otherwise.
func (k *Keeper) replace(lost *remote.Session) {
	k.LockManager.Lose()
	doubt := lost.Forget()
	k.Go(func() {
		k.Observers.InvalidateAll(k.Ctx)
		doubt.Invalidated()
	})
	o, err := k.connect(k.Ctx, namespace.Ticket{}) // the old ticket is fenced
	for err != nil {
		if k.Ctx.Err() == nil {
			k.Log.Error("cannot open a session; trying again", "err", err)
		}
		if !retry.Sleep(k.Ctx, refusedPause) {
			return
		}
		o, err = k.connect(k.Ctx, o.Ticket) // reopens a session that was opened but never used, if any
	}
	was := k.History.Swap(o.Info.History)
	restored := was != o.Info.History
	if restored {
		k.Log.Warn("hub was restored; parking writes to content that it no longer has", "was", was, "is", o.Info.History)
		doubt.NoteRestore(o.Info)
	}
	k.Listen(k.Start(o))
	k.Recovery.StopJobs(doubt, restored)
	k.Recovery.ResumeFiles(k.Ctx)
}
