package hub_test

import (
	"context"
	"runtime/debug"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/hub/consensus/model"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// must applies an op that has to succeed.
func (n *node) must(op namespace.Op) namespace.OpResult {
	n.w.t.Helper()
	_, r, err := n.do(op)
	if err != nil || r.Code != fabric.OK {
		n.w.t.Fatalf("%T: %v, %v", op, r.Code, err)
	}
	return r
}

// deferredCreate returns a command that creates a file, as the holder of W on the root sends it.
func (n *node) deferredCreate() *namespace.Reintegrate {
	n.w.t.Helper()
	if r, _, err := n.acquire(fabric.RootIno, rights.D|rights.W); err != nil || r&rights.W == 0 {
		n.w.t.Fatal("W on the root:", r, err)
	}
	op := &namespace.Make{Dir: fabric.RootIno, Name: "f", Spec: fabric.NodeSpec{Type: fabric.TypeFile}}
	return &namespace.Reintegrate{Steps: []namespace.DeferredOp{{Number: n.must(&namespace.Allot{}).Number, Op: op}}}
}

// duringEachRead fails the test if the hub cannot answer a call while it reads its state, and otherwise runs f before that
// read ends. A wait for a mutex stops a bubble's clock, so giveUp must come from outside the bubble.
func (w *world) duringEachRead(giveUp <-chan struct{}, f func(kv.View)) {
	w.state.reading.Store(new(func(v kv.View) {
		answered := make(chan hub.Status, 1)
		go func() { answered <- w.hub.Status() }()
		select {
		case <-answered:
			f(v)
		case <-giveUp:
			w.state.reading.Store(nil)
			w.t.Errorf("the hub is blocked by this read of its state:\n%s", debug.Stack())
		}
	}))
}

func realTimeLimit(t *testing.T) <-chan struct{} {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx.Done()
}

func TestASlowReadOfTheStateBlocksNoOtherCall(t *testing.T) {
	for name, scenario := range map[string]func(*testing.T, *world){
		"deferred create": createDeferred,
		"reserved lock":   lockBesideAReservation,
		"reopened locker": reopenWithALock,
		"full quota":      reserveBesideASilentSession,
	} {
		t.Run(name, func(t *testing.T) {
			giveUp := realTimeLimit(t)
			run(t, model.Config{}, func(w *world) {
				w.duringEachRead(giveUp, func(kv.View) {})
				scenario(w.t, w)
			})
		})
	}
}

func createDeferred(t *testing.T, w *world) {
	a := w.open("a", nil)
	op := a.deferredCreate()
	if g, _, err := a.do(op); err != nil || len(g) != 1 || g[0].Ino != op.Steps[0].Made() || g[0].Right != rights.W {
		t.Errorf("got %+v, %v; want W on the new file", g, err)
	}
}

func lockBesideAReservation(t *testing.T, w *world) {
	a, b := w.locker("a"), w.locker("b")
	a.await(theLock)
	if code := b.try(); code != fabric.Locked {
		t.Errorf("a lock that is reserved for another node: %v, want Locked", code)
	}
}

func reopenWithALock(t *testing.T, w *world) {
	a, b := w.locker("a"), w.locker("b")
	a.must(&namespace.Lock{Ino: fabric.RootIno, Lock: theLock})
	a.await(theLock)
	if _, _, _, _, err := w.hub.Open(w.ctx, "a", false, a.ticket); err != nil {
		t.Fatal(err)
	}
	if code := b.try(); code != fabric.Locked {
		t.Errorf("a lock that is kept for the next process: %v, want Locked", code)
	}
}

func reserveBesideASilentSession(t *testing.T, w *world) {
	const quota = 1 << 30
	a := w.open("a", nil)
	if err := w.hub.SetQuota(w.ctx, &namespace.SetQuota{Dir: fabric.RootIno, Bytes: quota}); err != nil {
		t.Fatal(err)
	}
	all := &namespace.Reserve{Tree: fabric.RootIno, Bytes: quota, Least: quota}
	a.must(all)
	time.Sleep(time.Minute)
	b := w.open("b", nil)
	if _, r, err := b.do(all); err != nil || r.Credit == quota {
		t.Fatalf("reserved %d bytes, %v; want too few", r.Credit, err)
	}
	time.Sleep(2 * time.Second)
	if got := b.must(all).Credit; got != quota {
		t.Errorf("reserved %d bytes after the silent session should have expired, want %d", got, quota)
	}
}

// The state says that the session has W, but that is no longer true when the table hears of it.
func TestWThatIsReturnedDuringTheReadIsNotGranted(t *testing.T) {
	for name, create := range map[string]func(*node) namespace.Op{
		"deferred": func(a *node) namespace.Op { return a.deferredCreate() },
		"direct": func(*node) namespace.Op {
			return &namespace.Make{Dir: fabric.RootIno, Name: "f", Spec: fabric.NodeSpec{Type: fabric.TypeFile}, WantW: true}
		},
	} {
		t.Run(name, func(t *testing.T) {
			giveUp := realTimeLimit(t)
			run(t, model.Config{}, func(w *world) {
				a := w.open("a", nil)
				op := create(a)
				var returned atomic.Bool
				w.duringEachRead(giveUp, func(v kv.View) {
					ino, _, _ := namespace.GetDentry(v, fabric.RootIno, "f")
					if ino == 0 || returned.Swap(true) {
						return
					}
					if _, r, err := a.doIn(1, &namespace.Publish{Ino: ino, DropW: true}); err != nil || r.Code != fabric.OK {
						w.t.Error("publish:", r.Code, err)
					}
				})
				if g, _, err := a.do(op); err != nil || len(g) > 0 || !returned.Load() {
					w.t.Errorf("got %+v, %v; want no grant (W was returned: %v)", g, err, returned.Load())
				}
			})
		})
	}
}
