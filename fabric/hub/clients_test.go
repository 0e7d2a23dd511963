package hub_test

import (
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/consensus/model"
	"github.com/spokefs/spokefs/fabric/namespace"
)

const clientGrace = 8 * time.Second

// leaveLock has a node take an NFS client's lock and end. It reports whether the hub had kept that lock.
func (w *world) leaveLock(arrived fabric.Time) (kept bool) {
	n := w.openRetry("west/a")
	_, claim, _ := n.do(&namespace.ClaimClient{Arrived: arrived, Grace: clientGrace})
	l := fabric.Lock{Kind: fabric.LockNFS, Exclusive: true, End: fabric.LockEnd, PID: uint32(claim.Number)}
	if _, res, err := n.do(&namespace.Lock{Ino: fabric.RootIno, Lock: l}); err != nil || res.Code != fabric.OK || n.Close(w.ctx) != nil {
		w.t.Fatal(res.Code, err)
	}
	return claim.Held
}

func TestLocksOfAbsentClients(t *testing.T) {
	run(t, model.Config{Seed: 1}, func(w *world) {
		want := func(what string, got, want any) {
			t.Helper()
			if got != want {
				t.Fatalf("%s: %v, want %v", what, got, want)
			}
		}
		w.leaveLock(1)
		time.Sleep(3 * clientGrace)
		want("a lock that nobody wants is kept", w.leaveLock(2), true)

		other := w.locker("east/a")
		want("another's lock in the grace period", other.try(), fabric.Locked)
		other.await(theLock)
		want("the waiter is told in the grace period", other.called(clientGrace-time.Second), false)
		want("the waiter is told afterwards", other.called(5*time.Second), true)
		want("its lock", other.try(), fabric.OK)
		other.Close(w.ctx)
		want("the client's lock is kept", w.leaveLock(3), false)

		time.Sleep(2 * clientGrace)
		w.log.Depose()
		w.log.Elect()
		other = w.locker("east/b")
		want("another's lock after a new leader", other.try(), fabric.Locked)
		time.Sleep(clientGrace + 2*time.Second)
		want("another's lock after its grace period", other.try(), fabric.OK)
	})
}

// The first node's report of a wait arrives after it has got the lock, so the hub reserves the lock for that node. Then it dies.
func TestReservationDoesNotRefuseReclaim(t *testing.T) {
	run(t, model.Config{Seed: 1}, func(w *world) {
		for i, name := range []string{"west/a", "west/b"} {
			n := w.locker(name)
			_, claim, _ := n.do(&namespace.ClaimClient{Arrived: fabric.Time(i + 1), Grace: clientGrace})
			l := fabric.Lock{Kind: fabric.LockNFS, Exclusive: true, End: fabric.LockEnd, PID: uint32(claim.Number)}
			if _, res, err := n.do(&namespace.Lock{Ino: fabric.RootIno, Lock: l}); err != nil || res.Code != fabric.OK {
				t.Fatalf("the lock at %s: %v, %v", name, res.Code, err)
			}
			n.await(l)
		}
	})
}
