package spoke_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke"
)

// lockSites is twoSites with spokes that publish nothing unless they must.
func lockSites(t *testing.T, policy fabric.Policy, test func(h *local.Hub, a, b *farSite)) {
	synctest.Test(t, func(t *testing.T) {
		h := local.NewHub(t)
		a := &farSite{t: t, policy: policy, who: fabric.Cred{Commit: fabric.CommitSync}}
		b := &farSite{t: t}
		a.Spoke, a.Link = h.Far("a", spoke.Config{Linger: time.Hour, Idle: time.Hour}, rtt)
		b.Spoke, b.Link = h.Far("b", spoke.Config{}, rtt)
		test(h, a, b)
	})
}

func (s *farSite) open(p string) fabric.File {
	s.t.Helper()
	f, err := s.fs().Open(s.t.Context(), s.make(p, fabric.TypeFile), fabric.OpenRead|fabric.OpenWrite)
	s.must(err)
	return f
}

func (s *farSite) write(f fabric.File, text string) error {
	_, _, err := f.Append(s.t.Context(), []byte(text))
	return err
}

// lock waits for an exclusive lock on all of a file. The locks of NFS clients have no open file.
func (s *farSite) lock(p string, kind fabric.LockKind) (fabric.Ino, fabric.Lock) {
	s.t.Helper()
	l := fabric.Lock{Kind: kind, Exclusive: true, End: fabric.LockEnd, Owner: 1}
	if kind != fabric.LockNFS {
		l.File = s.open(p)
	}
	ctx, cancel := context.WithTimeout(s.t.Context(), expiry)
	defer cancel()
	ino := s.ino(p)
	s.must(s.fs().Lock(ctx, ino, l))
	return ino, l
}

// lockedChanges are what a holder may do to the directory d, which has the file f. Each returns a file that it has open.
var lockedChanges = map[string]struct {
	lock, after string
	change      func(a *farSite) fabric.File
}{
	"the locked file": {"d/f", "{f:old+ g:}", func(a *farSite) fabric.File {
		f := a.open("d/f")
		a.must(a.write(f, "+"))
		return f
	}},
	"another file": {"lock", "{f:old+ g:}", func(a *farSite) fabric.File {
		f := a.open("d/f")
		a.must(a.write(f, "+"))
		return f
	}},
	"a truncation": {"lock", "{f:o g:}", func(a *farSite) fabric.File {
		f := a.open("d/f")
		_, err := a.fs().SetAttr(a.t.Context(), f.Ino(), fabric.SetAttr{Set: fabric.SetSize, Size: 1})
		a.must(err)
		return f
	}},
	"a replacement": {"lock", "{f:new g:}", func(a *farSite) fabric.File {
		f := a.open("d/tmp")
		a.must(a.write(f, "new"))
		a.rename("d/tmp", "d/f")
		return f
	}},
	"a link and a removal": {"lock", "{f:old h:old}", func(a *farSite) fabric.File {
		f := a.open("d/f")
		a.link("d/f", "d/h")
		a.must(a.remove("d/g"))
		return f
	}},
}

// furnishForLocks makes what lockedChanges work on, so that the site can defer changes of the names in d.
func (s *farSite) furnishForLocks() {
	s.make("lock", fabric.TypeFile)
	s.mkdir("d")
	s.make("d/g", fabric.TypeFile)
	s.must(s.remove("d/g"))
	s.make("d/g", fabric.TypeFile)
	s.sync(s.add("d/f", "old"))
	s.must(s.FlushAll(s.t.Context()))
}

// What a holder has changed is there for the next holder, or it never appears and the first one gets an error.
func TestALockProtectsWhatWasWrittenUnderIt(t *testing.T) {
	const before = "{f:old g:}"
	ends := map[string]func(a *farSite, ino fabric.Ino, l fabric.Lock){
		"unlocked": func(a *farSite, ino fabric.Ino, l fabric.Lock) { a.must(a.fs().Unlock(a.t.Context(), ino, l)) },
		"downgraded": func(a *farSite, ino fabric.Ino, l fabric.Lock) {
			l.Exclusive = false
			a.must(a.fs().TryLock(a.t.Context(), ino, l))
		},
		"held": nil,
	}
	for what, c := range lockedChanges {
		for end, release := range ends {
			for how, back := range returns {
				for _, kind := range []fabric.LockKind{fabric.LockFlock, fabric.LockPosix, fabric.LockNFS} {
					t.Run(fmt.Sprintf("%s/%s/%s/kind %d", what, end, how, kind), func(t *testing.T) {
						lockSites(t, fabric.Policy{}, func(_ *local.Hub, a, b *farSite) {
							a.furnishForLocks()
							if kind == fabric.LockFlock { // fcntl stands for the locks that the hub knows
								a.cacheLock(c.lock, kind)
							}
							ino, l := a.lock(c.lock, kind)
							f := c.change(a)
							want := before
							if release != nil {
								release(a, ino, l)
								want = c.after
							}
							a.Sever()
							b.lock(c.lock, kind)
							b.sees("d", want)
							back(a)
							b.sees("d", want)
							a.sees("d", want)
							if lost := a.Status().Parked > 0; lost != (release == nil) {
								a.t.Errorf("%d changes are parked", a.Status().Parked)
							}
							if release != nil || how != "healed" {
								return
							}
							if f.Sync(a.t.Context()) == nil {
								a.t.Error("fsync reports no error")
							}
							if kind != fabric.LockNFS && a.write(f, "late") == nil {
								a.t.Error("the holder can still write")
							}
						})
					})
				}
			}
		}
	}
}

// The calls of a program that has lost its lock fail, whether they were waiting or come later, until it lets go of the lock.
func TestALostHolderChangesNothing(t *testing.T) {
	changes := map[string]func(ctx context.Context, fs fabric.FS, d, f fabric.Ino) error{
		"truncate": func(ctx context.Context, fs fabric.FS, _, f fabric.Ino) error {
			_, err := fs.SetAttr(ctx, f, fabric.SetAttr{Set: fabric.SetSize})
			return err
		},
		"write": func(ctx context.Context, fs fabric.FS, _, f fabric.Ino) error {
			file, err := fs.Open(ctx, f, fabric.OpenWrite)
			if err == nil {
				_, _, err = file.WriteAt(ctx, []byte("x"), 0)
			}
			return err
		},
		"clone": func(ctx context.Context, fs fabric.FS, _, f fabric.Ino) error {
			_, err := fs.Clone(ctx, f, []fabric.Part{{Ino: f, Len: 1}})
			return err
		},
		"rename": func(ctx context.Context, fs fabric.FS, d, _ fabric.Ino) error {
			_, _, err := fs.Rename(ctx, d, "g", d, "f", 0)
			return err
		},
		"remove": func(ctx context.Context, fs fabric.FS, d, _ fabric.Ino) error {
			_, err := fs.Remove(ctx, d, "f", 0, fabric.Cond{})
			return err
		},
	}
	letsGo := map[string]func(a *farSite, ino fabric.Ino, l fabric.Lock){
		"unlocks":     func(a *farSite, ino fabric.Ino, l fabric.Lock) { a.must(a.fs().Unlock(a.t.Context(), ino, l)) },
		"closes":      func(a *farSite, _ fabric.Ino, l fabric.Lock) { a.must(l.File.Close(a.t.Context())) },
		"locks again": func(a *farSite, ino fabric.Ino, l fabric.Lock) { a.must(a.fs().TryLock(a.t.Context(), ino, l)) },
	}
	for what, change := range changes {
		for how, letGo := range letsGo {
			t.Run(what+"/"+how, func(t *testing.T) {
				lockSites(t, fabric.Policy{}, func(_ *local.Hub, a, b *farSite) {
					a.furnishForLocks()
					d, f, ino := a.ino("d"), a.ino("d/f"), a.ino("lock")
					holder := context.WithValue(a.t.Context(), caller.GroupKey{}, uint32(7))
					l := fabric.Lock{Kind: fabric.LockFlock, Exclusive: true, End: fabric.LockEnd, Owner: 1, File: a.open("lock")}
					a.must(a.fs().Lock(holder, ino, l))
					a.Sever()
					_, next := b.lock("lock", fabric.LockFlock)
					b.sync(b.add("d/f", "+"))
					b.must(b.fs().Unlock(a.t.Context(), ino, next))
					waiting := make(chan error, 1)
					go func() { waiting <- change(holder, a.fs(), d, f) }()
					returns["healed"](a)
					a.add("d/h", "of another program") // the site can defer ops in d again
					a.add("d/i", "")
					for _, err := range []error{<-waiting, change(holder, a.fs(), d, f)} {
						if !errors.Is(err, fabric.Fenced) {
							t.Errorf("the holder gets %v", err)
						}
					}
					b.sees("d", "{f:old+ g: h:of another program i:}")
					letGo(a, ino, l)
					a.must(change(holder, a.fs(), d, f))
				})
			})
		}
	}
}

// A write under a lock is not parked if the next holder cannot have missed it, nor one that no lock stood for.
func TestWritesThatOutliveNoLock(t *testing.T) {
	cut := func(a, b *farSite) {
		a.Sever()
		b.lock("lock", fabric.LockPosix)
	}
	for name, c := range map[string]struct {
		policy fabric.Policy
		story  func(a, b *farSite, f fabric.File)
	}{
		"a restart within the session": {story: func(a, b *farSite, f fabric.File) {
			a.lock("lock", fabric.LockPosix)
			a.must(a.write(f, "+"))
			a.Sever()
			a.crash(100)
		}},
		"an outage in which nobody waits": {story: func(a, b *farSite, f fabric.File) {
			a.lock("lock", fabric.LockPosix)
			a.must(a.write(f, "+"))
			a.Sever()
			time.Sleep(time.Hour)
		}},
		"a held file": {durable, func(a, b *farSite, f fabric.File) {
			a.lock("lock", fabric.LockPosix)
			a.must(a.write(f, "+"))
			a.sync(f.Ino())
			cut(a, b)
			b.sees("d/f", fmt.Sprintf("<%v>", fabric.Held))
		}},
		"a claim on the portal": {story: func(a, b *farSite, f fabric.File) {
			a.must(a.fs().TryLock(a.t.Context(), fabric.RootIno, posix(1, 1)))
			a.must(a.write(f, "+"))
			a.Sever()
			b.sees("d/f", "old")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			lockSites(t, c.policy, func(_ *local.Hub, a, b *farSite) {
				a.furnishForLocks()
				c.story(a, b, a.open("d/f"))
				returns["healed"](a)
				b.sees("d/f", "old+")
			})
		})
	}
}

func TestAnUnlockDoesNotWaitForAnEarlierUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &farSite{t: t}
		a.Spoke, a.Link = local.NewHub(t).Far("a", spoke.Config{Linger: time.Hour, UploadBatch: 4}, rtt)
		large := a.open("large")
		a.must(a.write(large, "12345"))
		ino, l := a.lock("lock", fabric.LockPosix)
		a.must(a.write(large, "6"))
		a.must(a.fs().Unlock(t.Context(), ino, l))
		if a.Status().Dirty != 1 {
			t.Error("the unlock has published it")
		}
	})
}

// Whatever a dead node has kept from others is free once its lease has ended.
func TestADeadNodeHoldsNothing(t *testing.T) {
	lockFile := func(a, _ *farSite) { a.lock("lock", fabric.LockPosix) }
	tryOnce := func(b *farSite) error {
		time.Sleep(expiry)
		return b.fs().TryLock(b.t.Context(), b.ino("lock"), posix(2, 0))
	}
	for name, c := range map[string]struct {
		hold func(a, b *farSite)
		want func(b *farSite) error
	}{
		"a lock that is waited for": {lockFile, func(b *farSite) error {
			b.lock("lock", fabric.LockPosix)
			return nil
		}},
		"a lock that is tried once": {lockFile, tryOnce},
		"an NFS client's lock":      {func(a, _ *farSite) { a.lock("lock", fabric.LockNFS) }, tryOnce},
		"a lock that is tested": {lockFile, func(b *farSite) error {
			time.Sleep(expiry)
			_, free, err := b.fs().TestLock(b.t.Context(), b.ino("lock"), posix(2, 0))
			if err == nil && !free {
				return fabric.Locked
			}
			return err
		}},
		"a claim on the portal": {
			func(a, _ *farSite) { a.must(a.fs().TryLock(a.t.Context(), fabric.RootIno, posix(1, 1))) },
			func(b *farSite) error {
				time.Sleep(expiry)
				return b.fs().TryLock(b.t.Context(), fabric.RootIno, posix(1, 1))
			},
		},
		"the first place in a queue": {func(a, b *farSite) {
			ino, l := b.lock("lock", fabric.LockPosix)
			go a.fs().Lock(a.t.Context(), ino, posix(1, 0))
			time.Sleep(time.Second)
			a.Sever()
			b.must(b.fs().Unlock(b.t.Context(), ino, l))
		}, tryOnce},
		"a share of a quota": {func(a, _ *farSite) { a.must(a.open("q/a").(fabric.Reserver).Reserve(a.t.Context(), 0, 900)) },
			func(b *farSite) error {
				time.Sleep(expiry)
				f := b.open("q/b").(fabric.Reserver)
				f.Reserve(b.t.Context(), 0, 900) // this is how the hub learns that somebody waits
				time.Sleep(time.Second)
				return f.Reserve(b.t.Context(), 0, 900)
			}},
	} {
		t.Run(name, func(t *testing.T) {
			lockSites(t, fabric.Policy{}, func(h *local.Hub, a, b *farSite) {
				for _, name := range []string{"lock", "q/a", "q/b"} {
					b.mkdir("q")
					b.sync(b.make(name, fabric.TypeFile))
				}
				b.must(h.Engine().SetQuota(b.t.Context(), &namespace.SetQuota{Dir: b.ino("q"), Path: "/q", Bytes: 1000}))
				c.hold(a, b)
				a.Sever()
				b.must(c.want(b))
			})
		})
	}
}

func TestTheHubReportsALockThatWaitsForASilentNode(t *testing.T) {
	lockSites(t, fabric.Policy{}, func(h *local.Hub, a, b *farSite) {
		stalled := func() (n int) {
			for _, s := range h.Status().Sessions {
				n += s.StalledLocks
			}
			return n
		}
		ino := b.make("lock", fabric.TypeFile)
		b.sync(ino)
		a.must(a.fs().TryLock(a.t.Context(), ino, posix(1, 0)))
		granted := make(chan error, 1)
		go func() { granted <- b.fs().Lock(b.t.Context(), ino, posix(1, 0)) }()
		time.Sleep(expiry)
		if stalled() != 0 {
			a.t.Error("a live holder is reported")
		}
		a.Sever()
		time.Sleep(11 * time.Second)
		if stalled() != 1 {
			a.t.Error("a silent holder is not reported")
		}
		time.Sleep(expiry)
		if len(granted) == 0 || <-granted != nil {
			a.t.Error("the waiter does not get the lock")
		}
	})
}

// lockKeeper is what a kept mount uses of an open file.
type lockKeeper interface {
	KeepLocks()
	ReclaimLock(context.Context, fabric.Lock) error
}

// A lock passes to the next process only if nobody else can have had it in between.
func TestKeptLocks(t *testing.T) {
	for name, c := range map[string]struct {
		keep    bool
		between time.Duration
		want    fabric.Code
	}{
		"kept":                  {true, time.Second, fabric.OK},
		"not kept":              {false, time.Second, fabric.Fenced},
		"not reclaimed in time": {true, 2 * time.Minute, fabric.Fenced},
	} {
		t.Run(name, func(t *testing.T) {
			lockSites(t, fabric.Policy{}, func(_ *local.Hub, a, b *farSite) {
				a.furnishForLocks()
				a.cacheLock("lock", fabric.LockPosix)
				ino, l := a.lock("lock", fabric.LockPosix)
				if c.keep {
					l.File.(lockKeeper).KeepLocks()
					a.Restart()
				} else {
					a.crash(100)
				}
				time.Sleep(c.between)
				rival := b.fs().TryLock(b.t.Context(), ino, posix(2, 0))
				b.must(b.fs().Unlock(b.t.Context(), ino, posix(2, 0)))
				if (rival != nil) != (c.want == fabric.OK) {
					a.t.Errorf("another site's attempt in between: %v", rival)
				}
				if err := a.open("lock").(lockKeeper).ReclaimLock(a.t.Context(), l); fabric.CodeOf(err) != c.want {
					a.t.Errorf("the reclaim: %v", err)
				}
				if rival = b.fs().TryLock(b.t.Context(), ino, posix(2, 0)); (rival != nil) != (c.want == fabric.OK) {
					a.t.Errorf("another site's attempt afterwards: %v", rival)
				}
			})
		})
	}
}
