package fuse

import (
	"bytes"
	"context"
	"iter"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/internal/fileops"
)

// overtaken is a file that another site writes to right after its size was read.
type overtaken struct {
	fabric.File
	skip  int // calls of Stat before that
	write func()
}

func (o *overtaken) Stat(ctx context.Context) (fabric.Attr, error) {
	a, err := o.File.Stat(ctx)
	if o.skip--; o.skip == -1 {
		o.write()
	}
	return a, err
}

func (o *overtaken) Extend(ctx context.Context, size int64) (fabric.Change, error) {
	return o.File.(fabric.Extender).Extend(ctx, size)
}

func create(t *testing.T, f *files, name string) (fuse.InHeader, uint64) {
	var out fuse.CreateOut
	if st := f.Create(nil, &fuse.CreateIn{InHeader: inRoot, Flags: syscall.O_RDWR, Mode: 0o644}, name, &out); st != fuse.OK {
		t.Fatal(st)
	}
	return fuse.InHeader{NodeId: out.NodeId}, out.Fh
}

func TestGrowingAFileKeepsWhatAnotherSiteWrote(t *testing.T) {
	const far = 8 << 20
	copyTo := func(off uint64) func(*files, uint64, uint64) fuse.Status {
		return func(f *files, src, dst uint64) fuse.Status {
			_, st := f.CopyFileRange(nil, &fuse.CopyFileRangeIn{InHeader: inRoot, FhIn: src, FhOut: dst, OffOut: off, Len: fileops.CloneFrom})
			return st
		}
	}
	for name, c := range map[string]struct {
		skip int
		call func(f *files, src, dst uint64) fuse.Status
	}{
		"fallocate": {0, func(f *files, _, dst uint64) fuse.Status {
			return f.Fallocate(nil, &fuse.FallocateIn{Fh: dst, Length: 100})
		}},
		"copy beyond the end":      {0, copyTo(100)},
		"copy after the extension": {1, copyTo(100)},
		"copy to the start":        {1, copyTo(0)},
	} {
		f := inMemory()
		_, src := create(t, f, "src")
		_, dst := create(t, f, "dst")
		f.Write(nil, &fuse.WriteIn{Fh: src}, make([]byte, fileops.CloneFrom))
		file := f.handles.open[dst].file
		f.handles.open[dst].file = &overtaken{file, c.skip, func() { file.WriteAt(t.Context(), []byte("synced"), far) }}
		got := make([]byte, 6)
		st := c.call(f, src, dst)
		if file.ReadAt(t.Context(), got, far); st != fuse.OK || string(got) != "synced" {
			t.Errorf("%s: %v, and the other site's data reads %q", name, st, got)
		}
	}
}

// fcntl can set O_APPEND after the open. The kernel's offset is then a size that may be out of date.
func TestAppendFollowsTheFlagsOfTheWrite(t *testing.T) {
	f := inMemory()
	_, fh := create(t, f, "log")
	f.Write(nil, &fuse.WriteIn{Fh: fh}, []byte("one"))
	f.Write(nil, &fuse.WriteIn{Fh: fh, Flags: syscall.O_APPEND}, []byte("two"))
	got := make([]byte, 6)
	if f.handles.open[fh].file.ReadAt(t.Context(), got, 0); !bytes.Equal(got, []byte("onetwo")) {
		t.Errorf("the file has %q", got)
	}
}

func TestThePartsOfAnAsynchronousWriteMayArriveInAnyOrder(t *testing.T) {
	for _, flags := range []uint32{0, syscall.O_APPEND} {
		synctest.Test(t, func(t *testing.T) {
			const want = "0123456789"
			f := inMemory()
			_, fh := create(t, f, "log")
			began := time.Now()
			for _, off := range []uint64{8, 2, 6, 0, 4} {
				go f.Write(nil, &fuse.WriteIn{Fh: fh, Flags: flags, Offset: off}, []byte(want[off:off+2]))
				synctest.Wait()
			}
			got := make([]byte, len(want))
			if f.handles.open[fh].file.ReadAt(t.Context(), got, 0); string(got) != want || time.Since(began) > 0 {
				t.Errorf("with the flags %#x the file has %q after %v", flags, got, time.Since(began))
			}
		})
	}
}

func TestAnAppendToAFileThatWasShortenedElsewhereEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := inMemory()
		_, fh := create(t, f, "log")
		began := time.Now()
		f.Write(nil, &fuse.WriteIn{Fh: fh, Flags: syscall.O_APPEND, Offset: 100}, []byte("one"))
		f.Write(nil, &fuse.WriteIn{Fh: fh, Flags: syscall.O_APPEND, Offset: 103}, []byte("two"))
		got := make([]byte, 6)
		if f.handles.open[fh].file.ReadAt(t.Context(), got, 0); string(got) != "onetwo" || time.Since(began) > missingPartWait {
			t.Errorf("the file has %q after %v", got, time.Since(began))
		}
	})
}

// lastCaller is a portal that remembers whom it has served last.
type lastCaller struct {
	fabric.Portal
	who fabric.Cred
}

func (p *lastCaller) As(who fabric.Cred) fabric.FS {
	p.who = who
	return p.Portal.As(who)
}

// A spoke orders the changes of each user and kind of commit.
func TestFtruncateIsAChangeOfItsCaller(t *testing.T) {
	f := inMemory()
	h, fh := create(t, f, "old")
	portal := &lastCaller{Portal: f.portal}
	f.portal = portal
	for mode, want := range map[uint32]uint32{0o666: 7, 0o444: 0} {
		f.SetAttr(nil, &fuse.SetAttrIn{InHeader: h, Valid: fuse.FATTR_MODE, Mode: mode}, &fuse.AttrOut{})
		in := fuse.SetAttrIn{InHeader: h, Valid: fuse.FATTR_SIZE | fuse.FATTR_FH, Fh: fh}
		in.Caller.Uid = 7
		if st := f.SetAttr(nil, &in, &fuse.AttrOut{}); st != fuse.OK || portal.who.UID != want || portal.who.Commit != fabric.CommitSync {
			t.Errorf("mode %o: %v as %+v, want user %d of a mount", mode, st, portal.who, want)
		}
	}
}

// stuckListing is a portal whose listings wait until their context ends.
type stuckListing struct {
	fabric.Portal
	fabric.FS
}

func (s stuckListing) As(who fabric.Cred) fabric.FS { return stuckListing{FS: s.Portal.As(who)} }

func (stuckListing) ReadDir(ctx context.Context, _ fabric.Ino, _ fabric.Pos) iter.Seq2[fabric.Entry, error] {
	return func(yield func(fabric.Entry, error) bool) {
		<-ctx.Done()
		yield(fabric.Entry{}, ctx.Err())
	}
}

func TestAKilledProcessLeavesReadDir(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, interrupt := inMemory(), make(chan struct{})
		f.portal, f.dying = stuckListing{Portal: f.portal}, func(uint32) (bool, bool) { return true, true }
		var dir fuse.OpenOut
		f.OpenDir(nil, &fuse.OpenIn{InHeader: inRoot}, &dir)
		close(interrupt)
		if st := f.ReadDir(interrupt, &fuse.ReadIn{InHeader: inRoot, Fh: dir.Fh}, fuse.NewDirEntryList(make([]byte, 4096), 0)); st != fuse.EINTR {
			t.Errorf("status %v", st)
		}
	})
}

// The kernel sends RELEASE after close has returned, so the next lock request may overtake it.
func TestLocksOfAnOpenFileEndWithItsLastClose(t *testing.T) {
	for name, flags := range map[string]uint32{"flock": fuse.FUSE_LK_FLOCK, "open file description": 0} {
		synctest.Test(t, func(t *testing.T) {
			f := inMemory()
			h, first := create(t, f, "file")
			_, second := create(t, f, "file")
			lock := func(fh uint64) fuse.Status {
				return f.SetLk(nil, &fuse.LkIn{InHeader: h, Fh: fh, Owner: fh, LkFlags: flags, Lk: fuse.FileLock{Typ: syscall.F_WRLCK, End: 9}})
			}
			lock(first)
			f.Flush(nil, &fuse.FlushIn{InHeader: h, Fh: first, LockOwner: 99})
			if st := lock(second); st != fuse.EAGAIN {
				t.Errorf("%s, while a descriptor is left: %v", name, st)
			}
			f.Flush(nil, &fuse.FlushIn{InHeader: h, Fh: first, LockOwner: 99})
			got := make(chan fuse.Status)
			go func() { got <- lock(second) }()
			synctest.Wait()
			release := &fuse.ReleaseIn{InHeader: h, Fh: first}
			if flags != 0 {
				release.ReleaseFlags, release.LockOwner = fuse.FUSE_RELEASE_FLOCK_UNLOCK, first
			}
			f.Release(nil, release)
			if st := <-got; st != fuse.OK {
				t.Errorf("%s, after the last close: %v", name, st)
			}
		})
	}
}

func TestATestFindsNoLockOfAClosedFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := inMemory()
		h, first := create(t, f, "file")
		_, second := create(t, f, "file")
		lock := fuse.FileLock{Typ: syscall.F_WRLCK, End: 9}
		found := make(chan uint32)
		closeAndTest := func() {
			f.Flush(nil, &fuse.FlushIn{InHeader: h, Fh: first, LockOwner: 99})
			var out fuse.LkOut
			f.GetLk(nil, &fuse.LkIn{InHeader: h, Fh: second, Owner: second, Lk: lock}, &out)
			found <- out.Lk.Typ
		}
		f.SetLk(nil, &fuse.LkIn{InHeader: h, Fh: first, Owner: first, Lk: lock})
		go closeAndTest()
		if kind := <-found; kind != syscall.F_WRLCK {
			t.Errorf("while a descriptor is left, the lock has the type %d", kind)
		}
		go closeAndTest()
		synctest.Wait()
		f.Release(nil, &fuse.ReleaseIn{InHeader: h, Fh: first})
		if kind := <-found; kind != syscall.F_UNLCK {
			t.Errorf("after the last close, the lock has the type %d", kind)
		}
	})
}

// heldListing is a portal whose listings have attributes that stay valid for a given time.
type heldListing struct {
	fabric.Portal
	fabric.FS
	fresh  time.Duration
	listed func() // is called once an entry has been read
}

func (h heldListing) As(who fabric.Cred) fabric.FS {
	h.FS = h.Portal.As(who)
	return h
}

func (h heldListing) ReadDir(ctx context.Context, dir fabric.Ino, from fabric.Pos) iter.Seq2[fabric.Entry, error] {
	return func(yield func(fabric.Entry, error) bool) {
		for e, err := range h.FS.ReadDir(ctx, dir, from) {
			e.Attr.Fresh = h.fresh
			h.listed()
			if !yield(e, err) {
				return
			}
		}
	}
}

func TestAListingGivesTheKernelNoSizeThatMayBeOld(t *testing.T) {
	for name, c := range map[string]struct {
		fresh        time.Duration
		drops, given uint64
	}{
		"under a read right":    {time.Second, 0, 1},
		"without a read right":  {0, 0, 0},
		"after an invalidation": {time.Second, 1, 0},
	} {
		f := inMemory()
		file, _ := create(t, f, "file")
		before := f.cache.known[file.NodeId]
		f.portal = heldListing{Portal: f.portal, fresh: c.fresh, listed: func() { f.cache.drops.Add(c.drops) }}
		var dir fuse.OpenOut
		f.OpenDir(nil, &fuse.OpenIn{InHeader: inRoot}, &dir)
		st := f.ReadDirPlus(nil, &fuse.ReadIn{InHeader: inRoot, Fh: dir.Fh}, fuse.NewDirEntryList(make([]byte, 4096), 0))
		if given := uint64(f.cache.known[file.NodeId] - before); st != fuse.OK || given != c.given {
			t.Errorf("%s: %v, and the attributes were given %d times", name, st, given)
		}
		f.ReleaseDir(&fuse.ReleaseIn{Fh: dir.Fh})
	}
}
