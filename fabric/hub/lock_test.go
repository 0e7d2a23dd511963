package hub_test

import (
	"context"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/consensus/model"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// locker is a node that wants one lock.
type locker struct {
	*node
	name  string
	turns chan rights.LockAvailable
}

func (w *world) locker(name string) *locker { return newLocker(name, w.openRetry(name)) }

func newLocker(name string, n *node) *locker {
	l := &locker{node: n, name: name, turns: make(chan rights.LockAvailable, 10)}
	go func() {
		for m := range l.Events(l.w.ctx) {
			if t, ok := m.(*rights.LockAvailable); ok {
				l.turns <- *t
			}
		}
	}()
	return l
}

// resumed is the same node's session with the next leader.
func (l *locker) resumed() *locker {
	for {
		if s, err := l.w.hub.Resume(l.w.ctx, l.name, l.ticket); err == nil && s != l.Session {
			return newLocker(l.name, &node{Session: s, w: l.w, ticket: l.ticket, epoch: l.epoch, seqs: l.seqs})
		}
		time.Sleep(time.Millisecond)
	}
}

var theLock = fabric.Lock{Kind: fabric.LockPosix, Exclusive: true, Start: 1, End: 5, Owner: 7}

func (l *locker) try() fabric.Code {
	l.w.t.Helper()
	_, r, err := l.do(&namespace.Lock{Ino: fabric.RootIno, Lock: theLock})
	if err != nil {
		l.w.t.Fatal(err)
	}
	return r.Code
}

func (l *locker) free() {
	if _, r, err := l.do(&namespace.Unlock{Ino: fabric.RootIno, Lock: theLock}); err != nil || r.Code != fabric.OK {
		l.w.t.Error("unlock:", r.Code, err)
	}
}

func (l *locker) await(locks ...fabric.Lock) {
	l.w.t.Helper()
	if err := l.Await(l.w.ctx, fabric.RootIno, locks); err != nil {
		l.w.t.Error("await:", err)
	}
}

// called reports whether the node is told of its turn within a time.
func (l *locker) called(within time.Duration) bool {
	ctx, cancel := context.WithTimeout(l.w.ctx, within)
	defer cancel()
	for {
		select {
		case t := <-l.turns:
			if t != (rights.LockAvailable{Ino: fabric.RootIno, Kind: fabric.LockPosix, Owner: 7}) {
				l.w.t.Errorf("turn %+v", t)
			}
			return true
		default:
		}
		if ctx.Err() != nil {
			return false
		}
		time.Sleep(time.Millisecond)
	}
}

// TestLocksGoToWhoCameFirst: those who wait are told in order, nobody comes between, and who does
// not take its turn, gives up or dies does not keep the others.
func TestLocksGoToWhoCameFirst(t *testing.T) {
	run(t, model.Config{Seed: 1}, func(w *world) {
		a, b, c, d := w.locker("a"), w.locker("b"), w.locker("c"), w.locker("d")
		want := func(what string, got, want any) {
			t.Helper()
			if got != want {
				t.Errorf("%s: %v, want %v", what, got, want)
			}
		}
		want("the first", a.try(), fabric.OK)
		want("the second", b.try(), fabric.Locked)
		for _, l := range []*locker{b, c, d} {
			l.await(theLock)
		}
		want("told while it is locked", b.called(time.Second), false)
		a.free()
		want("b is told", b.called(time.Second), true)
		want("c comes between", c.try(), fabric.Locked)
		want("b", b.try(), fabric.OK)
		c.await() // it gives up
		b.free()
		want("c is told", c.called(time.Second), false)
		want("d is told", d.called(0), true)
		c.await(theLock)
		want("c is told again, d having done nothing", c.called(5*time.Second), true)
		want("c", c.try(), fabric.OK)
		c.free()
		want("d is told again", d.called(time.Second), true)
		want("d", d.try(), fabric.OK)
		b.await(theLock)
		if err := d.Close(w.ctx); err != nil { // and with the session its lock
			t.Error(err)
		}
		want("b is told of the end of d", b.called(time.Second), true)
		want("b after that", b.try(), fabric.OK)

		w.log.Depose()
		w.log.Elect()
		a, b = a.resumed(), b.resumed()
		want("b has it under the next leader", a.try(), fabric.Locked)
		a.await(theLock)
		b.free()
		want("a is told by the next leader", a.called(time.Second), true)
	})
}

func TestBadWaits(t *testing.T) {
	run(t, model.Config{}, func(w *world) {
		a := w.locker("a")
		many := make([]fabric.Lock, 10_000)
		for i := range many {
			many[i] = fabric.Lock{Owner: uint64(i)}
		}
		for code, locks := range map[fabric.Code][]fabric.Lock{fabric.Invalid: {{Kind: 9}}, fabric.NoSpace: many, fabric.OK: many[:5]} {
			if err := a.Await(w.ctx, fabric.RootIno, locks); fabric.CodeOf(err) != code {
				t.Errorf("%d waits: %v, want %v", len(locks), err, code)
			}
		}
	})
}
