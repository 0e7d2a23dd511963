package hub_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/consensus/model"
	"github.com/spokefs/spokefs/fabric/rights"
)

// TestCannotFlush: who answers a recall and cannot flush loses that W, and keeps its session.
func TestCannotFlush(t *testing.T) {
	run(t, model.Config{}, func(w *world) {
		var a *node
		var taken atomic.Bool // the hub has lost patience
		a = w.open("a", func(r rights.Recall) (rights.Ack, bool) {
			if r.Kind == rights.Take {
				taken.Store(true)
				return rights.Ack{}, false
			}
			w.bg.Go(func() {
				for w.ctx.Err() == nil {
					ack := rights.Ack{Ino: r.Ino, Seq: r.Seq, Left: 1 << 20}
					if !taken.Load() {
						ack.Kept = rights.R
					}
					_ = a.Ack(w.ctx, []rights.Ack{ack})
					time.Sleep(rights.ReportEvery(rights.DefaultLease))
				}
			})
			return rights.Ack{}, false
		})
		b := w.open("b", nil)
		_, f := a.make(fabric.RootIno, "f", true)
		_, g := a.make(fabric.RootIno, "g", true)
		for _, n := range []*node{a, b} {
			w.bg.Go(func() {
				for w.ctx.Err() == nil {
					if _, err := n.Renew(w.ctx, 1, nil); err != nil && w.ctx.Err() == nil {
						t.Error("renew", err)
					}
					time.Sleep(rights.RenewEvery(rights.DefaultLease))
				}
			})
		}
		began := time.Now()
		r, _, err := b.Acquire(w.ctx, []rights.Want{{Ino: f.Attr.Ino, Right: rights.R, Wait: true}})
		patience := rights.ProgressWithin(rights.DefaultLease)
		if took := time.Since(began); err != nil || r[0].Right != rights.R || took < patience || took > 3*patience {
			t.Error(r, err, "after", took)
		}
		if r, _, err := a.acquire(g.Attr.Ino, rights.W); err != nil || r != rights.W {
			t.Error("another file", r, err)
		}
	})
}

// A node that reports for ever that it is giving R back holds up a writer for ten minutes, and no longer.
func TestEndlessReports(t *testing.T) {
	run(t, model.Config{}, func(w *world) {
		var a *node
		a = w.open("a", func(r rights.Recall) (rights.Ack, bool) {
			w.bg.Go(func() {
				for w.ctx.Err() == nil {
					_ = a.Ack(w.ctx, []rights.Ack{{Ino: r.Ino, Seq: r.Seq, Left: 1, Kept: rights.R}})
					time.Sleep(rights.ReportEvery(rights.DefaultLease))
				}
			})
			return rights.Ack{}, false
		})
		b := w.open("b", nil)
		_, f := b.make(fabric.RootIno, "f", false)
		if r, _, err := a.acquire(f.Attr.Ino, rights.R); err != nil || r != rights.R {
			t.Fatal(r, err)
		}
		for _, n := range []*node{a, b} {
			w.bg.Go(func() {
				for ; w.ctx.Err() == nil; time.Sleep(rights.RenewEvery(rights.DefaultLease)) {
					_, _ = n.Renew(w.ctx, 1, nil)
				}
			})
		}
		ctx, cancel := context.WithTimeout(w.ctx, rights.FlushDeadline+2*rights.DefaultLease)
		defer cancel()
		if r, _, err := b.Acquire(ctx, []rights.Want{{Ino: f.Attr.Ino, Right: rights.W, Wait: true}}); err != nil || r[0].Right&rights.W == 0 {
			t.Error(r, err)
		}
	})
}
