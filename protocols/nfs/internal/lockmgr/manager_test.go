package lockmgr

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/memfs"
)

// rig is a manager with one file, in a synctest bubble. It is also the manager's Node and the file's portal.
type rig struct {
	fabric.Portal
	*Manager
	t        *testing.T
	store    *memfs.Store
	file     fabric.Ino
	stop     func()
	hubKeeps bool
	verifier atomic.Uint64
	released atomic.Int32
	diskFull atomic.Bool

	mu       sync.Mutex
	list     []byte
	notified []uint32
}

const grace = 30 * time.Second

func run(t *testing.T, test func(r *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, store: memfs.New(0o777, time.Now)}
		r.Portal = r.store.Show("main", fabric.RootIno, fabric.Policy{})
		r.file = fabric.RootIno
		r.start()
		defer func() { r.stop() }()
		test(r)
	})
}

func (r *rig) start() {
	r.Manager = New(Config{Node: r, Notify: r.notify, Grace: grace, Clients: 3, Holders: 12, Waits: 2}, r.store, slog.New(slog.DiscardHandler))
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { r.Run(ctx) })
	r.stop = func() { cancel(); running.Wait() }
}

func (r *rig) Verifier() uint64                            { return r.verifier.Load() }
func (r *rig) KeepInheritedLocks() map[uint64]bool         { return map[uint64]bool{r.ID(): r.hubKeeps} }
func (r *rig) ReleaseInheritedLocks(context.Context) error { r.released.Add(1); return nil }
func (r *rig) LoadLockClients() ([]byte, error)            { return r.list, nil }

func (r *rig) SaveLockClients(p []byte) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.diskFull.Load() {
		return fabric.NoSpace
	}
	r.list = p
	return nil
}

// notify fails the first time.
func (r *rig) notify(_ context.Context, _ Peer, state uint32) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.notified = append(r.notified, state); len(r.notified) == 1 {
		return errors.New("unreachable")
	}
	return nil
}

// whole is a request for all of the file by a process of a machine.
func (r *rig) whole(machine byte, process uint32) Request {
	peer := Peer{Addr: netip.AddrFrom4([4]byte{192, 0, 2, machine}), Name: "host.example.org"}
	return Request{Peer: peer, Boot: 1, Process: process, Portal: r, Ino: r.file, Exclusive: true, End: fabric.LockEnd}
}

func (r *rig) expect(what string, got, want error) {
	r.t.Helper()
	if !errors.Is(got, want) {
		r.t.Fatalf("%s: %v, want %v", what, got, want)
	}
}

func (r *rig) lock(req Request, grant Grant, want error) {
	r.t.Helper()
	r.expect("lock", r.Lock(r.t.Context(), req, grant), want)
}

func (r *rig) unlock(req Request) { r.expect("unlock", r.Unlock(r.t.Context(), req), nil) }

var outsider = fabric.Lock{Kind: fabric.LockFlock, Exclusive: true, Owner: 1}

// expectLocked lets time pass, and then asks the file system.
func (r *rig) expectLocked(after time.Duration, want bool) {
	r.t.Helper()
	time.Sleep(after)
	synctest.Wait()
	if _, free, err := r.As(fabric.Root()).TestLock(r.t.Context(), r.file, outsider); err != nil || free == want {
		r.t.Fatalf("the file is locked: %v, want %v (%v)", !free, want, err)
	}
}

func answering(accepted bool, err error) Grant {
	return func(context.Context) (bool, error) { return accepted, err }
}

var unreachable = answering(false, errors.New("no route"))

func TestOffers(t *testing.T) {
	for name, c := range map[string]struct {
		grant      Grant
		then       func(r *rig, waiter Request)
		now, later bool
	}{
		"accepted":               {answering(true, nil), nil, true, true},
		"refused":                {answering(false, nil), nil, false, false},
		"unreachable":            {unreachable, nil, true, false},
		"unreachable, and asks":  {unreachable, func(r *rig, w Request) { r.lock(w, unreachable, nil) }, true, true},
		"unreachable, and quits": {unreachable, func(r *rig, w Request) { r.expect("cancel", r.Cancel(r.t.Context(), w), nil) }, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(r *rig) {
				r.lock(r.whole(1, 1), nil, nil)
				r.lock(r.whole(2, 1), c.grant, ErrBlocked)
				r.lock(r.whole(2, 1), c.grant, ErrBlocked)
				r.unlock(r.whole(1, 1))
				if synctest.Wait(); c.then != nil {
					c.then(r, r.whole(2, 1))
				}
				r.expectLocked(0, c.now)
				r.expectLocked(2*offerTime, c.later)
				r.unlock(r.whole(2, 1))
				if n := r.count.Load(); n != 0 {
					t.Errorf("%d holders are left", n)
				}
			})
		})
	}
}

func TestRefusedUpgradeKeepsTheSharedLock(t *testing.T) {
	run(t, func(r *rig) {
		a, b := r.whole(1, 1), r.whole(2, 1)
		a.Exclusive, b.Exclusive = false, false
		r.lock(a, nil, nil)
		r.lock(b, nil, nil)
		r.lock(r.whole(2, 1), answering(false, nil), ErrBlocked)
		r.unlock(a)
		r.expectLocked(0, true)
		r.lock(a, nil, nil)
	})
}

func TestClientRestart(t *testing.T) {
	run(t, func(r *rig) {
		req := r.whole(1, 1)
		r.lock(req, nil, nil)
		r.Rebooted(r.whole(2, 1).Addr, req.Name, 3)
		r.Rebooted(req.Addr, "other", 3)
		r.Rebooted(req.Addr, req.Name, req.Boot)
		r.expectLocked(time.Minute, true)
		r.Rebooted(req.Addr, "HOST", 3)
		r.expectLocked(0, false)

		req.Boot = 3
		r.lock(req, nil, nil)
		req.Boot, req.Process = 5, 2 // the notice of this restart was lost
		var granted atomic.Bool
		err := r.Lock(r.t.Context(), req, func(context.Context) (bool, error) { granted.Store(true); return true, nil })
		if synctest.Wait(); err != nil && !granted.Load() {
			t.Errorf("a client waits for its own old lock: %v", err)
		}
	})
}

func TestServerRestart(t *testing.T) {
	run(t, func(r *rig) {
		r.lock(r.whole(1, 1), nil, nil)
		state := r.State() + 2
		r.stop()
		r.expectLocked(0, true)
		r.start()
		r.lock(r.whole(2, 1), nil, ErrGrace)
		r.expect("reclaim", r.Reclaim(r.t.Context(), r.whole(1, 1)), nil)
		r.expect("another's reclaim", r.Reclaim(r.t.Context(), r.whole(2, 1)), fabric.Locked)
		r.expectLocked(grace-time.Second, true)
		if r.released.Load() != 0 || !slices.Equal(r.notified, []uint32{state, state}) {
			t.Errorf("released %d times, notified of %v", r.released.Load(), r.notified)
		}
		r.expectLocked(2*time.Second, true)
		if r.released.Load() != 1 {
			t.Error("the inherited locks were not released")
		}
		r.unlock(r.whole(1, 1))
		r.unlock(r.whole(2, 1))
		r.expectLocked(2*monitorTime, false)
		r.stop()
		r.start()
		r.lock(r.whole(2, 1), nil, nil) // no client had locks, so there is no grace period
	})
}

func TestLocksThatTheHubHasKeptDelayNoOthers(t *testing.T) {
	run(t, func(r *rig) {
		old, other := r.whole(1, 1), r.whole(2, 1)
		old.End = 9
		r.lock(old, nil, nil)
		r.stop()
		r.hubKeeps = true
		r.start()
		r.lock(other, nil, fabric.Locked)
		other.Start = 10
		r.lock(other, nil, nil)
	})
}

func TestLostSession(t *testing.T) {
	run(t, func(r *rig) {
		req, fs := r.whole(1, 1), r.As(fabric.Root())
		write := func(from Request, want error) {
			r.expect("write", r.CheckWrite(r.t.Context(), from.Addr, r, r.file), want)
		}
		shared := req
		shared.Exclusive = false
		r.lock(shared, nil, nil)
		r.expect("expiry", fs.Unlock(r.t.Context(), r.file, req.lock()), nil)
		r.verifier.Add(1)
		r.expectLocked(2*sweepEvery, true)

		r.lock(req, nil, nil)
		r.verifier.Add(1) // as when another file was parked
		write(req, nil)

		r.expect("expiry", fs.Unlock(r.t.Context(), r.file, req.lock()), nil)
		r.verifier.Add(1)
		write(req, fabric.Fenced) // the lock is free, but another site may have had it
		r.expect("a late reclaim", r.Reclaim(r.t.Context(), req), fabric.Locked)
		r.expectLocked(2*sweepEvery, false)
		r.unlock(req)

		r.lock(req, nil, nil)
		r.expect("expiry", fs.Unlock(r.t.Context(), r.file, req.lock()), nil)
		r.expect("another site", fs.TryLock(r.t.Context(), r.file, outsider), nil)
		r.verifier.Add(1)
		write(req, fabric.Fenced)
		write(r.whole(2, 1), nil)
		r.unlock(req)
		write(req, nil)
	})
}

func TestLimits(t *testing.T) {
	run(t, func(r *rig) {
		r.diskFull.Store(true)
		r.lock(r.whole(1, 0), nil, fabric.NoSpace)
		r.expectLocked(0, false)
		r.diskFull.Store(false)
		for process, want := range []error{nil, nil, nil, errTooMany} {
			req := r.whole(1, uint32(process))
			req.Exclusive = false
			r.lock(req, nil, want)
		}
		r.lock(r.whole(2, 1), unreachable, ErrBlocked)
		r.lock(r.whole(3, 1), unreachable, ErrBlocked)
		r.lock(r.whole(3, 2), unreachable, errTooMany)
		r.lock(r.whole(4, 1), nil, errTooMany)
		r.unlock(r.whole(4, 1))
	})
}

func TestStoredList(t *testing.T) {
	golden, err := os.ReadFile("testdata/clients")
	if err != nil {
		t.Fatal(err)
	}
	list, err := decodeList(golden)
	want := Peer{Addr: netip.MustParseAddr("192.0.2.7"), Name: "node7", Server: netip.MustParseAddr("192.0.2.1")}
	if err != nil || list.State != 41 || !slices.Equal(list.Clients, []Peer{want}) || string(list.encode()) != string(golden) {
		t.Errorf("%+v, %v", list, err)
	}
	for i := range golden {
		damaged := slices.Clone(golden)
		damaged[i] ^= 1
		if _, err := decodeList(damaged); err == nil {
			t.Errorf("damage to byte %d goes unnoticed", i)
		}
	}
}
