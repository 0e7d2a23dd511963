package locks

import (
	"context"
	"log/slog"
	"reflect"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
)

// grantingHub is a hub at which nobody else has a lock. It records the ops that it gets.
type grantingHub struct {
	ss     *remote.Session
	lapsed bool

	mu  sync.Mutex
	ops []namespace.Op
}

func (h *grantingHub) Current() *remote.Session                              { return h.ss }
func (h *grantingHub) AwaitSession(context.Context) (*remote.Session, error) { return h.ss, nil }
func (h *grantingHub) MayGrantLocks(*remote.Session, fabric.Ino) bool        { return !h.lapsed }

func (h *grantingHub) Send(_ context.Context, ops ...namespace.Op) ([]namespace.OpResult, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ops = append(h.ops, ops...)
	return make([]namespace.OpResult, len(ops)), nil
}

func (h *grantingHub) SendIn(ctx context.Context, _ *remote.Session, ops ...namespace.Op) ([]namespace.OpResult, error) {
	return h.Send(ctx, ops...)
}

func (h *grantingHub) SendOnPublishSlot(ss *remote.Session, _ fabric.Ino, ops ...namespace.Op) (namespace.OpResult, error) {
	res, err := h.Send(ss.Ctx, ops...)
	return res[0], err
}

// take returns the ops since the last call.
func (h *grantingHub) take() []namespace.Op {
	synctest.Wait()
	h.mu.Lock()
	defer h.mu.Unlock()
	ops := h.ops
	h.ops = nil
	return ops
}

const file fabric.Ino = 2

var shared = fabric.Lock{Kind: fabric.LockFlock, Owner: 1}.Whole()

// withCachedLock runs test once a file has been locked and unlocked, which caches its lock.
func withCachedLock(t *testing.T, test func(*testing.T, *lockCache, *grantingHub)) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		e := env.New(func() fabric.Instant { return fabric.Instant(time.Since(began)) }, time.Now, slog.New(slog.DiscardHandler))
		defer e.Wait()
		defer e.Stop()
		h := &grantingHub{ss: &remote.Session{Session: &meta.Session{Ctx: e.Ctx}}}
		lc := newLockCache(e, h, time.Minute)
		run(t, lc, &namespace.Lock{Ino: file, Lock: shared})
		run(t, lc, &namespace.Unlock{Ino: file, Lock: shared})
		if ops := h.take(); len(ops) != 3 {
			t.Fatalf("the hub got %d ops, want a lock, an unlock and the request for a cached lock", len(ops))
		}
		test(t, lc, h)
	})
}

func run(t *testing.T, lc *lockCache, op namespace.Op) {
	t.Helper()
	if res, err := lc.run(file, shared.Kind, op); err != nil || res[0].Code != fabric.OK {
		t.Fatalf("%T: %v, %v", op, res, err)
	}
}

func TestARecallReturnsTheLocksThatWereTakenWithoutTheHub(t *testing.T) {
	withCachedLock(t, func(t *testing.T, lc *lockCache, h *grantingHub) {
		run(t, lc, &namespace.Lock{Ino: file, Lock: shared})
		lc.recall(file, shared.Kind)
		want := []namespace.Op{&namespace.ReturnLock{Ino: file, Kind: shared.Kind, Held: []fabric.Lock{shared}}}
		if got := h.take(); !reflect.DeepEqual(got, want) {
			t.Errorf("the hub got %+v, want %+v", got, want)
		}
	})
}

func TestWithoutALeaseTheHubDecides(t *testing.T) {
	withCachedLock(t, func(t *testing.T, lc *lockCache, h *grantingHub) {
		h.lapsed = true
		lock := &namespace.Lock{Ino: file, Lock: shared}
		run(t, lc, lock)
		want := []namespace.Op{&namespace.ReturnLock{Ino: file, Kind: shared.Kind}, lock}
		if got := h.take(); !reflect.DeepEqual(got, want) {
			t.Errorf("the hub got %+v, want %+v", got, want)
		}
	})
}

func TestAnUnusedCachedLockIsReturned(t *testing.T) {
	withCachedLock(t, func(t *testing.T, lc *lockCache, h *grantingHub) {
		time.Sleep(time.Minute)
		if ops := h.take(); len(ops) != 1 || lc.count != 0 || len(lc.files) != 0 {
			t.Errorf("the hub got %+v, and %d cached locks on %d files are left", ops, lc.count, len(lc.files))
		}
	})
}
