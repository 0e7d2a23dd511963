package hub_test

import (
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/consensus/model"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// TestReopen: a node that restarts goes on without a wait, and has W on what it was writing before
// anybody who has waited for it.
func TestReopen(t *testing.T) {
	run(t, model.Config{}, func(w *world) {
		a := w.open("a", func(rights.Recall) (rights.Ack, bool) { return rights.Ack{}, false }) // it is dying
		b := w.open("b", nil)
		_, f := a.make(fabric.RootIno, "f", true)
		if r, _, err := a.acquire(fabric.RootIno, rights.D); err != nil || r != rights.D {
			t.Fatal(r, err)
		}
		got := make(chan namespace.Inode, 1)
		go func() {
			_, i, err := b.acquire(f.Attr.Ino, rights.W)
			if err != nil {
				t.Error(err)
			}
			got <- i
		}()
		synctest.Wait()

		began := time.Now()
		s, ticket, _, lease, err := w.hub.Open(w.ctx, "a", false, a.ticket)
		if err != nil || ticket.Session != a.ticket.Session || ticket.Epoch <= a.ticket.Epoch || lease.Epoch != ticket.Epoch {
			t.Fatal(ticket, lease, err)
		}
		if _, err := a.Renew(w.ctx, 1, nil); !errors.Is(err, fabric.Fenced) {
			t.Error("the dead process renews", err)
		}
		if _, _, err := a.do(&namespace.Publish{Ino: f.Attr.Ino}); !errors.Is(err, fabric.Fenced) {
			t.Error("the dead process publishes", err)
		}
		again := &node{Session: s, w: w, ticket: ticket, epoch: ticket.Epoch, seqs: map[uint16]uint32{}}
		if r, i, err := again.acquire(f.Attr.Ino, rights.W); err != nil || r != rights.W || i.Iver != f.Attr.Iver {
			t.Error("W of the file that was being written", r, i.Iver, err)
		}
		b.make(fabric.RootIno, "g", false) // the D of the dead process holds nobody up
		if took := time.Since(began); took > time.Second {
			t.Error("waited for", took)
		}
		if _, r, err := again.do(&namespace.Publish{Ino: f.Attr.Ino, Content: namespace.Content{Size: 1, Used: 1, Inline: []byte("x")}}); err != nil || r.Code != fabric.OK {
			t.Error("publish", r.Code, err)
		}
		select {
		case <-got:
			t.Error("another had W in between")
		default:
		}
		go again.listen()
		if i := <-got; i.Size != 1 {
			t.Error("who waited sees", i.Size, "bytes")
		}
	})
}

// A call of Open that was given up arrives after the one that took its place.
func TestLateReopenFencesNobody(t *testing.T) {
	run(t, model.Config{}, func(w *world) {
		old := w.open("a", nil).ticket
		s, ticket, _, _, err := w.hub.Open(w.ctx, "a", false, old)
		if err != nil {
			t.Fatal(err)
		}
		if _, late, _, _, err := w.hub.Open(w.ctx, "a", false, old); err != nil || late != ticket {
			t.Errorf("epoch %d after %d, %v", late.Epoch, ticket.Epoch, err)
		}
		if _, err := s.Renew(w.ctx, 1, nil); err != nil {
			t.Error(err)
		}
	})
}

// Two calls of Open wait for the same old session: the table must not keep one that the log has ended.
func TestTwoOpensAtOnceLeaveOneSession(t *testing.T) {
	run(t, model.Config{}, func(w *world) {
		w.open("a", nil)
		var calls sync.WaitGroup
		for range 2 {
			calls.Go(func() {
				if _, _, _, _, err := w.hub.Open(w.ctx, "a", false, namespace.Ticket{}); err != nil && !errors.Is(err, fabric.Unavailable) {
					t.Error(err)
				}
			})
		}
		calls.Wait()
		if all := w.hub.Status().Sessions; len(all) != 1 {
			t.Errorf("sessions: %+v", all)
		}
	})
}
