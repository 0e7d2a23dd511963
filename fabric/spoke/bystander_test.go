package spoke_test

import (
	"fmt"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/storage"
)

// user returns another caller at the site, who has a directory in which the site can defer changes.
func (s *farSite) user(dir string, uid uint32) *farSite {
	s.t.Helper()
	_, err := s.fs().SetAttr(s.t.Context(), s.mkdir(dir), fabric.SetAttr{Set: fabric.SetUID, UID: uid})
	s.must(err)
	u := *s
	u.who.UID = uid
	for range 3 {
		u.make(dir+"/warm", fabric.TypeFile)
		u.must(u.remove(dir + "/warm"))
	}
	u.must(u.FlushAll(s.t.Context()))
	return &u
}

// flock takes an exclusive lock as a mount does: as root, through the user's open file.
func (s *farSite) flock(p string) (fabric.Ino, fabric.Lock) {
	s.t.Helper()
	f, root := s.open(p), *s
	root.who.UID = 0
	l := fabric.Lock{Kind: fabric.LockFlock, Exclusive: true, End: fabric.LockEnd, Owner: 1, File: f}
	s.must(root.fs().TryLock(s.t.Context(), f.Ino(), l))
	return f.Ino(), l
}

// waitsForBucket reports whether a call lasts until an unreachable bucket is back.
func waitsForBucket(h *local.Hub, call func()) bool {
	const outage = time.Minute
	began := time.Now()
	mend := time.AfterFunc(outage, func() { h.Bucket.FailPuts(nil) })
	defer mend.Stop()
	call()
	return time.Since(began) >= outage
}

// stallUpload leaves a directory with a deferred op that follows a file which cannot be uploaded.
func (s *farSite) stallUpload(h *local.Hub, dir string) {
	h.Bucket.FailPuts(storage.ErrUnavailable)
	s.t.Cleanup(func() { h.Bucket.FailPuts(nil) })
	s.add(dir+"/shard", strings.Repeat("x", 2*fabric.MaxInline))
	s.make(dir+"/marker", fabric.TypeFile)
}

func TestAnUnlockWaitsForNoOtherUsersUpload(t *testing.T) {
	for name, bothLock := range map[string]bool{"one lock": false, "a lock each": true} {
		t.Run(name, func(t *testing.T) {
			lockSites(t, fabric.Policy{}, func(h *local.Hub, a, _ *farSite) {
				alice, bob := a.user("alice", 1), a.user("bob", 2)
				ino, l := bob.flock("bob/lock")
				if bothLock {
					alice.flock("alice/lock")
				}
				alice.stallUpload(h, "alice")
				f := bob.open("bob/state")
				bob.must(bob.write(f, "new"))
				if waitsForBucket(h, func() { bob.must(bob.fs().Unlock(a.t.Context(), ino, l)) }) {
					a.t.Error("the unlock has waited for another user's upload")
				}
				inode, _ := namespace.GetInode(h.State(), f.Ino())
				if inode.Size != 3 {
					a.t.Errorf("after the unlock, the hub has %d bytes of the holder's file, want 3", inode.Size)
				}
			})
		})
	}
}

func TestALostLockTakesOnlyTheChangesThatItCovers(t *testing.T) {
	for holder, want := range map[uint32]string{0: "{f:old}", 1: "{f:old}", 2: "{f:old+ g:new}"} {
		for how, back := range returns {
			t.Run(fmt.Sprintf("uid %d/%s", holder, how), func(t *testing.T) {
				lockSites(t, fabric.Policy{}, func(_ *local.Hub, a, b *farSite) {
					alice := a.user("alice", 1)
					alice.sync(alice.add("alice/f", "old"))
					a.user("holder", holder).flock("holder/lock")
					f := alice.open("alice/f")
					alice.must(alice.write(f, "+"))
					a.Sever()
					alice.must(f.Close(a.t.Context()))
					alice.add("alice/g", "new")
					b.lock("holder/lock", fabric.LockFlock)
					back(a)
					b.sees("alice", want)
				})
			})
		}
	}
}

func TestRemovingAnUnknownNameWaitsForNoOtherUsersUpload(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, h *local.Hub, a, b *farSite) {
		b.mkdir("other")
		b.add("other/removed", "1")
		b.add("other/moved", "2")
		a.user("alice", 1).stallUpload(h, "alice")
		waited := waitsForBucket(h, func() {
			a.must(a.remove("other/removed"))
			a.rename("other/moved", "other/new")
		})
		if waited {
			t.Error("the changes have waited for another user's upload")
		}
		b.sees("other", "{new:2}")
	})
}

// The hub has the directory without its entries, and would remove it.
func TestRemovingAnUnknownNameFollowsTheOpsOnItsInode(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, h *local.Hub, a, b *farSite) {
		top := b.mkdir("top")
		alice := a.user("alice", 1)
		a.user("top/before", 1)
		dir := a.ino("top/before")
		b.rename("top/before", "top/between")
		for range 100 { // the first site stops following these names
			b.rename("top/between", "top/after")
			b.rename("top/after", "top/between")
		}
		b.rename("top/between", "top/after")
		create := func() {
			_, _, err := alice.fs().Make(t.Context(), dir, "f", fabric.NodeSpec{Type: fabric.TypeFile})
			alice.must(err)
		}
		for range 3 {
			create()
			_, err := alice.fs().Remove(t.Context(), dir, "f", fabric.RemoveFile, fabric.Cond{})
			alice.must(err)
		}
		alice.must(alice.FlushAll(t.Context()))
		alice.stallUpload(h, "alice")
		create()
		var err error
		waited := waitsForBucket(h, func() { _, err = a.fs().Remove(t.Context(), top, "after", fabric.RemoveDir, fabric.Cond{}) })
		if !waited || fabric.CodeOf(err) != fabric.NotEmpty {
			t.Errorf("the removal has waited: %v, and returned %v; want it to wait and return %v", waited, err, fabric.NotEmpty)
		}
	})
}

func TestALargeFileLeavesRoomInTheJournalForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const quota = 4 << 20
		h := local.NewHub(t)
		h.Journal = journal.Config{Quota: quota, Segment: quota / 4}
		a := &farSite{t: t, who: fabric.Cred{Commit: fabric.CommitSync}}
		a.Spoke, a.Link = h.Far("a", spoke.Config{}, rtt)
		alice, bob := a.user("alice", 1), a.user("bob", 2)
		large := alice.open("alice/large")
		h.Bucket.FailPuts(storage.ErrUnavailable)
		written := make(chan error)
		go func() {
			var err error
			for n := 0; n < quota && err == nil; n += 4096 {
				err = alice.write(large, strings.Repeat("x", 4096))
			}
			written <- err
		}()
		time.Sleep(time.Second)
		if waitsForBucket(h, func() { bob.sync(bob.add("bob/small", strings.Repeat("y", 8192))) }) {
			t.Error("a small file has waited for another user's upload")
		}
		h.Bucket.FailPuts(nil)
		alice.must(<-written)
	})
}

func TestARestartWaitsForNoUploadThatIsStuck(t *testing.T) {
	for name, wait := range map[string]time.Duration{"in the same session": 0, "in a new session": expiry} {
		t.Run(name, func(t *testing.T) {
			twoSites(t, fabric.Policy{}, func(t *testing.T, h *local.Hub, a, b *farSite) {
				alice, bob := a.user("alice", 1), a.user("bob", 2)
				a.user("old", 1).sync(alice.add("old/checkpoint", "old"))
				alice.stallUpload(h, "alice")
				alice.must(alice.write(alice.open("alice/open"), "log"))
				bob.add("bob/before", "1")
				if wait > 0 {
					a.Sever()
					b.sees("old", "{checkpoint:old}")
					b.mkdir("old/taken")
				}
				waited := waitsForBucket(h, func() {
					a.crash(100)
					bob.sync(bob.add("bob/after", "2"))
					b.sees("bob", "{after:2 before:1}")
				})
				if waited {
					t.Fatal("another user has waited for the upload")
				}
				want := "{marker: open:log shard:" + strings.Repeat("x", 100) + "}"
				var readers sync.WaitGroup
				readers.Go(func() { alice.sees("alice", want) })
				if wait == 0 {
					readers.Go(func() { b.sees("alice", want) })
				}
				if !waitsForBucket(h, func() { alice.must(alice.remove("old/checkpoint")) }) {
					t.Error("the removal has overtaken the changes of the last run")
				}
				readers.Wait()
				b.sees("alice", want)
				b.sees(namespace.ParkName, "<not exist>")
			})
		})
	}
}

func TestASyncOutlastsAnyErrorOfTheBucket(t *testing.T) {
	for _, refusal := range []error{storage.ErrDenied, storage.ErrNotExist, syscall.EIO, syscall.EROFS} {
		t.Run(refusal.Error(), func(t *testing.T) {
			twoSites(t, fabric.Policy{}, func(t *testing.T, h *local.Hub, a, b *farSite) {
				h.Bucket.FailPuts(refusal)
				if !waitsForBucket(h, func() { a.sync(a.add("f", strings.Repeat("x", 2*fabric.MaxInline))) }) {
					t.Error("the sync has not waited for the bucket")
				}
				b.sees(namespace.ParkName, "<not exist>")
			})
		})
	}
}
