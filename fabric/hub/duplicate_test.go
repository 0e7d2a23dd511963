package hub_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/hub/consensus/model"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// keepRenewing renews a session until stop is called. All renewals must succeed.
func (w *world) keepRenewing(s *hub.Session) (stop func()) {
	ctx, stop := context.WithCancel(w.ctx)
	w.bg.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(rights.RenewEvery(rights.DefaultLease)) {
			if _, err := s.Renew(ctx, 1, nil); err != nil && ctx.Err() == nil {
				w.t.Errorf("a renewal of the first machine: %v", err)
			}
		}
	})
	return stop
}

func TestACloneIsRefusedWhileTheOriginalRuns(t *testing.T) {
	for _, hasOldTicket := range []bool{false, true} {
		run(t, model.Config{}, func(w *world) {
			copied := w.open("west/a", nil).ticket
			original, _, _, _, err := w.hub.Open(w.ctx, "west/a", false, copied) // it has restarted since the copy
			if err != nil {
				t.Fatal(err)
			}
			if !hasOldTicket {
				copied = namespace.Ticket{}
			}
			stop := w.keepRenewing(original)
			time.Sleep(time.Second)
			if _, err := w.hub.AwaitTurn(w.ctx, "west/a", copied); !errors.Is(err, fabric.Locked) {
				t.Fatalf("the clone gets %v", err)
			}
			if got := w.hub.Status().DuplicateNodes; !slices.Equal(got, []string{"west/a"}) {
				t.Errorf("the status has %q", got)
			}

			stop()
			time.Sleep(rights.ExpireAfter(rights.DefaultLease))
			if ticket, err := w.hub.AwaitTurn(w.ctx, "west/a", copied); err != nil || ticket != (namespace.Ticket{}) {
				t.Errorf("after the original has stopped: ticket of epoch %d, %v", ticket.Epoch, err)
			}
		})
	}
}

func TestARestartIsNoClone(t *testing.T) {
	run(t, model.Config{}, func(w *world) {
		a := w.open("west/a", nil)
		stop := w.keepRenewing(a.Session)
		time.Sleep(time.Minute)
		stop()
		began := time.Now()
		if ticket, err := w.hub.AwaitTurn(w.ctx, "west/a", a.ticket); err != nil || ticket != a.ticket || time.Since(began) > 0 {
			t.Errorf("with its ticket: %v after %v", err, time.Since(began))
		}
		time.AfterFunc(3*time.Second, func() { a.Renew(w.ctx, 1, nil) }) // it was still in the network
		if _, err := w.hub.AwaitTurn(w.ctx, "west/a", namespace.Ticket{}); err != nil {
			t.Errorf("without a ticket: %v", err)
		}
	})
}

// listen opens the event stream again and again for a minute, as a spoke does. Its link breaks each stream after so long.
func listen(ctx context.Context, s *hub.Session, streamLasts time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for ; ctx.Err() == nil; time.Sleep(time.Second) {
		stream, breaks := context.WithTimeout(ctx, streamLasts)
		for range s.Events(stream) {
		}
		breaks()
	}
}

func TestASessionThatTwoProcessesUseEnds(t *testing.T) {
	run(t, model.Config{}, func(w *world) {
		s, ticket, _, _, err := w.hub.Open(w.ctx, "west/a", false, namespace.Ticket{})
		if err != nil {
			t.Fatal(err)
		}
		stop := w.keepRenewing(s)
		listen(w.ctx, s, time.Second) // one process on a bad link
		stop()

		began := time.Now()
		for range 2 {
			w.bg.Go(func() { listen(w.ctx, s, time.Hour) })
		}
		for err == nil && time.Since(began) < time.Minute {
			time.Sleep(time.Second)
			_, err = s.Renew(w.ctx, 1, nil)
		}
		if took := time.Since(began); took > 15*time.Second || !slices.Equal(w.hub.Status().DuplicateNodes, []string{"west/a"}) {
			t.Fatalf("after %v: %v; the status has %q", took, err, w.hub.Status().DuplicateNodes)
		}

		time.Sleep(rights.ExpireAfter(rights.DefaultLease) + time.Second)
		first, _, _, _, err := w.hub.Open(w.ctx, "west/a", false, ticket)
		if err != nil {
			t.Fatal(err)
		}
		defer w.keepRenewing(first)()
		time.Sleep(time.Second)
		if _, err := w.hub.AwaitTurn(w.ctx, "west/a", ticket); !errors.Is(err, fabric.Locked) {
			t.Errorf("the second process gets %v", err)
		}
	})
}
