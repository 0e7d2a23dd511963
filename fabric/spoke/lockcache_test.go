package spoke_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// cacheLock leaves the site with an idle, exclusive cached lock, unless the kind is that of NFS.
func (s *farSite) cacheLock(p string, kind fabric.LockKind) (fabric.Ino, fabric.Lock) {
	s.t.Helper()
	ino, l := s.lock(p, kind)
	s.must(s.fs().Unlock(s.t.Context(), ino, l))
	return ino, l
}

func (s *farSite) tries(ino fabric.Ino, l fabric.Lock, want fabric.Code) {
	s.t.Helper()
	l.File = nil
	if got := fabric.CodeOf(s.fs().TryLock(s.t.Context(), ino, l)); got != want {
		s.t.Fatalf("lock %+v: %v, want %v", l, got, want)
	}
}

func TestRoundTripsOfALockThatNobodyElseWants(t *testing.T) {
	for name, c := range map[string]struct {
		lock  fabric.Lock
		trips int
	}{
		"flock":        {fabric.Lock{Kind: fabric.LockFlock, Exclusive: true}, 0},
		"shared flock": {fabric.Lock{Kind: fabric.LockFlock}, 0},
		"fcntl":        {posix(0, 7), 0},
		"NFS":          {fabric.Lock{Kind: fabric.LockNFS}, 2},
	} {
		twoSites(t, fabric.Policy{}, func(t *testing.T, h *local.Hub, a, b *farSite) {
			sites := []*farSite{a}
			if !c.lock.Exclusive {
				sites = append(sites, b)
			}
			for c.lock.Owner = range 5 {
				for _, s := range sites {
					ino := s.open("f").Ino()
					n := trips(func() {
						s.tries(ino, c.lock, fabric.OK)
						s.must(s.fs().Unlock(t.Context(), ino, c.lock))
					})
					if n > 2 || c.lock.Owner > 0 && n != c.trips {
						t.Errorf("%s: use %d took %d round trips", name, c.lock.Owner, n)
					}
				}
				time.Sleep(expiry)
			}
			time.Sleep(expiry)
			if left := namespace.GetLocks(h.State(), a.ino("f")); len(left) > 0 {
				t.Errorf("%s: the hub still has %+v", name, left)
			}
		})
	}
}

func TestCachedLocksGiveWay(t *testing.T) {
	type story func(a, b *farSite, ino fabric.Ino, l fabric.Lock)
	for name, play := range map[string]story{
		"to another site": func(a, b *farSite, ino fabric.Ino, l fabric.Lock) {
			if n := trips(func() { b.tries(ino, l, fabric.OK) }); n > 2 {
				b.t.Errorf("it took %d round trips", n)
			}
			a.tries(ino, l, fabric.Locked)
		},
		"to an NFS client of the same node": func(a, _ *farSite, ino fabric.Ino, l fabric.Lock) {
			a.tries(ino, fabric.Lock{Kind: fabric.LockNFS}, fabric.OK)
			a.tries(ino, l, fabric.Locked)
		},
		"but keep what is held": func(a, b *farSite, ino fabric.Ino, l fabric.Lock) {
			a.tries(ino, l, fabric.OK)
			b.tries(ino, l, fabric.Locked)
		},
		"to a waiter of the same node": func(a, _ *farSite, ino fabric.Ino, l fabric.Lock) {
			a.tries(ino, l, fabric.OK)
			fs, next := a.fs(), l
			next.Owner++
			time.AfterFunc(rtt, func() { fs.Unlock(a.t.Context(), ino, l) })
			if n := trips(func() { a.must(fs.Lock(a.t.Context(), ino, next)) }); n > 4 {
				a.t.Errorf("it took %d round trips", n)
			}
		},
		"when the lease ends": func(a, b *farSite, ino fabric.Ino, l fabric.Lock) {
			a.Sever()
			b.tries(ino, l, fabric.OK)
			ctx, cancel := context.WithTimeout(a.t.Context(), time.Second)
			defer cancel()
			if a.fs().TryLock(ctx, ino, l) == nil {
				a.t.Error("both sites have the lock")
			}
		},
		"when the session ends before its lease": func(a, _ *farSite, ino fabric.Ino, l fabric.Lock) {
			a.tries(ino, l, fabric.OK)
			a.must(a.write(l.File, "text"))
			a.LoseSession()
			if a.fs().Unlock(a.t.Context(), ino, l) == nil {
				a.t.Error("the unlock has confirmed a write that the hub has refused")
			}
			time.Sleep(expiry)
			a.sees("f", "")
		},
	} {
		t.Run(name, func(t *testing.T) {
			lockSites(t, fabric.Policy{}, func(_ *local.Hub, a, b *farSite) {
				ino, l := a.cacheLock("f", fabric.LockFlock)
				play(a, b, ino, l)
			})
		})
	}
}

// Two sites take turns at random ops, and must get the answers of one table.
func TestCachedLocksAnswerAsTheHubDoes(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
		ctx, r := t.Context(), rand.New(rand.NewPCG(1, 2))
		ino := a.open("f").Ino()
		b.open("f")
		var model namespace.Locks
		atNode := 0
		for turn := range 60 {
			s, id := []*farSite{a, b}[turn%2], fabric.SessionID{byte(turn % 2)}
			unlock := func(h namespace.GrantedLock) {
				s.must(s.fs().Unlock(ctx, ino, h.Lock))
				model = model.Without(h)
			}
			for range 30 {
				l := fabric.Lock{Kind: fabric.LockKind(r.IntN(41) / 20), Exclusive: r.IntN(3) == 0, Start: r.Uint64N(8), Owner: r.Uint64N(3)}
				l.End = l.Start + r.Uint64N(8)
				h := namespace.GrantedLock{Lock: l.Whole(), Session: id}
				switch _, taken := model.Conflict(h); {
				case r.IntN(2) == 0:
					unlock(h)
				case r.IntN(4) == 0:
					if _, free, err := s.fs().TestLock(ctx, ino, l); err != nil || free == taken {
						t.Fatalf("%+v is free: %v, %v; the table is %+v", l, free, err, model)
					}
				case taken:
					s.tries(ino, l, fabric.Locked)
				default:
					model = model.With(h)
					if trips(func() { s.tries(ino, l, fabric.OK) }) == 0 {
						atNode++
					}
				}
			}
			for _, h := range slices.Clone(model) {
				if h.Session == id && turn%5 > 0 {
					unlock(h)
				}
			}
			time.Sleep(expiry)
		}
		if atNode < 20 {
			t.Errorf("only %d locks were granted without the hub", atNode)
		}
	})
}

func TestManyLocksUnderACachedLockGoToTheHub(t *testing.T) {
	lockSites(t, fabric.Policy{}, func(_ *local.Hub, a, b *farSite) {
		ino, _ := a.cacheLock("f", fabric.LockPosix)
		for i := range uint64(2 * namespace.MaxCovered) {
			a.tries(ino, posix(i, i), fabric.OK)
		}
		for i := range uint64(2 * namespace.MaxCovered) {
			b.tries(ino, posix(i, i), fabric.Locked)
		}
	})
}
