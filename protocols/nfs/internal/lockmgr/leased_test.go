package lockmgr

import (
	"context"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

func (r *rig) leased(machine byte) Request {
	req := r.whole(machine, 0)
	req.Leased = true
	req.Owner = "owner"
	return req
}

func TestLeasedClientsAreInvited(t *testing.T) {
	for _, asks := range []bool{true, false} {
		run(t, func(r *rig) {
			invited := make(chan struct{})
			r.lock(r.leased(1), nil, nil)
			r.lock(r.leased(2), func(context.Context) (bool, error) { close(invited); return false, nil }, ErrBlocked)
			r.ReleaseOwner(r.leased(1).Peer, "main", r.file, "another")
			r.expectLocked(time.Minute, true)
			r.ReleaseOwner(r.leased(1).Peer, "main", r.file, "owner")
			<-invited
			r.lock(r.leased(3), nil, fabric.Locked)
			if asks {
				r.lock(r.leased(2), nil, nil)
			}
			r.expectLocked(2*inviteTime, asks)
		})
	}
}

func TestAMissedInvitationIsRepeated(t *testing.T) {
	run(t, func(r *rig) {
		var calls atomic.Int32
		r.lock(r.leased(1), nil, nil)
		r.lock(r.leased(2), func(context.Context) (bool, error) {
			if calls.Add(1) < 3 {
				return false, os.ErrClosed
			}
			return false, nil
		}, ErrBlocked)
		r.unlock(r.leased(1))
		r.expectLocked(0, false) // others do not wait for that client
		r.expectLocked(time.Minute, false)
		if n := calls.Load(); n != 3 {
			t.Errorf("the client was called %d times, want 3", n)
		}
	})
}

func TestClosingEndsAWait(t *testing.T) {
	run(t, func(r *rig) {
		r.lock(r.leased(1), nil, nil)
		r.lock(r.leased(2), answering(false, nil), ErrBlocked)
		r.ReleaseFile(r.leased(2).Peer, "main", r.file)
		synctest.Wait()
		r.unlock(r.leased(1))
		r.expectLocked(0, false)
	})
}

func TestTheLastReclaimEndsTheGracePeriod(t *testing.T) {
	golden, err := os.ReadFile("testdata/leased-clients")
	if err != nil {
		t.Fatal(err)
	}
	run(t, func(r *rig) {
		for _, machine := range []byte{1, 2} {
			r.lock(r.leased(machine), nil, nil)
			r.unlock(r.leased(machine))
		}
		if r.stop(); string(r.list) != string(golden) {
			t.Errorf("the stored list is\n%s", r.list)
		}
		r.start()
		for machine, want := range []error{ErrGrace, ErrGrace, nil} {
			r.Reclaimed(r.leased(byte(machine)).Peer)
			synctest.Wait()
			r.lock(r.leased(3), nil, want)
		}
		if len(r.notified) > 0 {
			t.Error("a leased client was called")
		}
	})
}
