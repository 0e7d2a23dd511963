package fstest

import (
	"context"
	"runtime"
	"strconv"
	"strings"
	"sync"

	"github.com/spokefs/spokefs/fabric"
)

// at returns root's view at one site, to which a lock owner is tied.
func (e *env) at(site int) fabric.FS { return e.w.Portals[site%len(e.w.Portals)].As(root) }

func flock(owner uint64, exclusive bool) fabric.Lock {
	return fabric.Lock{Kind: fabric.LockFlock, Exclusive: exclusive, Owner: owner, PID: uint32(owner)}
}

func posix(owner uint64, exclusive bool, from, end uint64) fabric.Lock {
	return fabric.Lock{Kind: fabric.LockPosix, Exclusive: exclusive, Start: from, End: end, Owner: owner, PID: uint32(owner)}
}

func testLocks(e *env) {
	f := e.file(root, "f", "text")
	// Owner i belongs to site i.
	try := func(l fabric.Lock) error { return e.at(int(l.Owner)).TryLock(e.ctx, f, l) }
	free := func(l fabric.Lock) { e.must(e.at(int(l.Owner)).Unlock(e.ctx, f, l)) }
	e.must(try(flock(1, false)))
	e.must(try(flock(2, false)))
	e.want("exclusive beside shared", try(flock(3, true)), fabric.Locked)
	e.want("exclusive instead of its own, beside another's", try(flock(1, true)), fabric.Locked)
	free(flock(2, false))
	e.want("exclusive instead of its own", try(flock(1, true)), fabric.OK)
	e.want("shared beside exclusive", try(flock(2, false)), fabric.Locked)
	e.want("of the other kind", try(posix(2, true, 0, 9)), fabric.OK)
	e.want("shared instead of exclusive", try(flock(1, false)), fabric.OK)
	e.want("shared beside that", try(flock(2, false)), fabric.OK)
	free(flock(3, true)) // it has none
	free(flock(1, true))
	free(flock(2, true))
	e.want("exclusive after all", try(flock(3, true)), fabric.OK)

	g := e.file(root, "g", "text")
	for what, l := range map[string]fabric.Lock{"a range that ends before it starts": posix(1, true, 5, 4), "no kind": {Kind: 9}} {
		e.want(what, e.at(1).TryLock(e.ctx, g, l), fabric.Invalid)
		e.want(what, e.at(1).Unlock(e.ctx, g, posix(1, true, 0, 0)), fabric.OK)
	}
	e.want("of what is not", e.at(1).TryLock(e.ctx, 1<<40, flock(1, true)), fabric.Stale)
	_, _, err := e.at(1).TestLock(e.ctx, 1<<40, flock(1, true))
	e.want("test of what is not", err, fabric.Stale)
	if e.w.ReadOnly != nil {
		e.want("on a read-only portal", e.w.ReadOnly.As(root).TryLock(e.ctx, g, flock(1, false)), fabric.ReadOnly)
	}
}

// testLockRanges checks that an owner's locks are split and merged as in POSIX.
func testLockRanges(e *env) {
	f := e.file(root, "f", "text")
	a, b := e.at(0), e.at(1)
	// seen returns the lock that keeps owner 2, at the other site, from writing a byte.
	seen := func(what string, at, from, end uint64, exclusive bool) {
		e.Helper()
		l, free, err := b.TestLock(e.ctx, f, posix(2, true, at, at))
		e.must(err)
		want := posix(1, exclusive, from, end)
		if len(e.w.Portals) > 1 {
			want.PID = 0 // meaningless at another site
		}
		if free || l != want {
			e.Errorf("%s: byte %d: free %v, %+v, want %+v", what, at, free, l, want)
		}
	}
	isFree := func(what string, at uint64) {
		e.Helper()
		if l, free, err := b.TestLock(e.ctx, f, posix(2, true, at, at)); err != nil || !free {
			e.Errorf("%s: byte %d is locked: %+v, %v", what, at, l, err)
		}
	}
	e.must(a.TryLock(e.ctx, f, posix(1, true, 10, 19)))
	e.must(a.TryLock(e.ctx, f, posix(1, true, 20, 29)))
	seen("two that touch", 15, 10, 29, true)
	e.must(a.Unlock(e.ctx, f, posix(1, true, 14, 15)))
	seen("left of a gap", 13, 10, 13, true)
	seen("right of a gap", 16, 16, 29, true)
	isFree("the gap", 14)
	e.want("another's in the gap", b.TryLock(e.ctx, f, posix(2, true, 14, 15)), fabric.OK)
	e.want("over the gap", a.TryLock(e.ctx, f, posix(1, true, 0, 99)), fabric.Locked)
	e.must(b.Unlock(e.ctx, f, posix(2, true, 0, fabric.LockEnd)))
	e.must(a.TryLock(e.ctx, f, posix(1, false, 18, 21)))
	seen("shared within", 20, 18, 21, false)
	seen("before that", 17, 16, 17, true)
	seen("after that", 22, 22, 29, true)
	e.must(a.TryLock(e.ctx, f, posix(1, true, 0, fabric.LockEnd)))
	seen("all of it", 1<<60, 0, fabric.LockEnd, true)
	e.must(a.Unlock(e.ctx, f, posix(1, true, 0, fabric.LockEnd)))
	isFree("after all", 20)
}

// testLockWaits checks that a waiter gets the lock when it is free, and that one that gives up leaves none behind.
func testLockWaits(e *env) {
	f := e.file(root, "f", "text")
	for _, l := range []func(owner uint64) fabric.Lock{
		func(owner uint64) fabric.Lock { return flock(owner, true) },
		func(owner uint64) fabric.Lock { return posix(owner, true, 3, 5) },
	} {
		e.must(e.at(1).TryLock(e.ctx, f, l(1)))
		var waiting sync.WaitGroup
		freed := make(chan struct{})
		for i := uint64(2); i < 5; i++ {
			waiting.Go(func() {
				if err := e.at(int(i)).Lock(e.ctx, f, l(i)); err != nil {
					e.Errorf("owner %d: %v", i, err)
				}
				select {
				case <-freed:
				default:
					e.Errorf("owner %d has a lock that another has", i)
				}
				if err := e.at(int(i)).Unlock(e.ctx, f, l(i)); err != nil {
					e.Errorf("owner %d: %v", i, err)
				}
			})
			ctx, cancel := context.WithCancel(e.ctx)
			waiting.Go(func() {
				err := e.at(int(i)).Lock(ctx, f, l(i+10))
				if err == nil { // it was free before that
					err = e.at(int(i)).Unlock(e.ctx, f, l(i+10))
				} else if fabric.CodeOf(err) == fabric.Canceled {
					err = nil
				}
				e.want("who gives up", err, fabric.OK)
			})
			waiting.Go(func() {
				for range 10 * i {
					runtime.Gosched()
				}
				cancel()
			})
		}
		for range 100 {
			runtime.Gosched()
		}
		_, free, err := e.at(2).TestLock(e.ctx, f, l(2))
		e.must(err)
		same(e, "free", free, false)
		close(freed)
		e.must(e.at(1).Unlock(e.ctx, f, l(1)))
		waiting.Wait()
		e.eventually("free, all having given up or gone", func() error { return e.at(1).TryLock(e.ctx, f, l(9)) })
		e.must(e.at(1).Unlock(e.ctx, f, l(9)))
	}
}

// eventually repeats a call that may fail with Locked while other nodes clean up.
func (e *env) eventually(what string, f func() error) {
	e.Helper()
	e.want(what, while(fabric.Locked, f), fabric.OK)
}

// testLocksGuard checks that a lock's holder reads what the previous holder wrote at any site.
func testLocksGuard(e *env) {
	f := e.file(root, "counter", "0")
	const owners, turns = 4, 5
	var all sync.WaitGroup
	for i := range owners {
		all.Go(func() {
			fs := e.at(i)
			for range turns {
				if err := fs.Lock(e.ctx, f, flock(uint64(i+1), true)); err != nil {
					e.Errorf("lock: %v", err)
					return
				}
				e.addOne(fs, f)
				if err := fs.Unlock(e.ctx, f, flock(uint64(i+1), true)); err != nil {
					e.Errorf("unlock: %v", err)
				}
			}
		})
	}
	all.Wait()
	same(e, "the counter", strings.TrimSpace(e.read(f)), strconv.Itoa(owners*turns))
}

// addOne adds one to a number in a file.
func (e *env) addOne(fs fabric.FS, ino fabric.Ino) {
	f, err := fs.Open(e.ctx, ino, fabric.OpenRead|fabric.OpenWrite)
	if err != nil {
		e.Errorf("open: %v", err)
		return
	}
	defer f.Close(e.ctx)
	p := make([]byte, 20)
	n, err := f.ReadAt(e.ctx, p, 0)
	if err != nil {
		e.Errorf("read: %v", err)
	}
	number, err := strconv.Atoi(string(p[:n]))
	if err != nil {
		e.Errorf("the counter: %v", err)
	}
	if _, _, err := f.WriteAt(e.ctx, []byte(strconv.Itoa(number+1)), 0); err != nil {
		e.Errorf("write: %v", err)
	}
}
