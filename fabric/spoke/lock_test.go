package spoke_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/internal/testenv"
)

func posix(owner, from uint64) fabric.Lock {
	return fabric.Lock{Kind: fabric.LockPosix, Exclusive: true, Start: from, End: from, Owner: owner}
}

// makeFile makes a file with a content that is at the hub.
func makeFile(t *testing.T, fs fabric.FS, name, content string) fabric.Ino {
	t.Helper()
	a, _, err := fs.Make(t.Context(), fs.Root(), name, fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o666})
	if err != nil {
		t.Fatal(err)
	}
	f, err := fs.Open(t.Context(), a.Ino, fabric.OpenWrite)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close(t.Context())
	if _, _, err := f.WriteAt(t.Context(), []byte(content), 0); err != nil {
		t.Fatal(err)
	}
	if err := f.Sync(t.Context()); err != nil {
		t.Fatal(err)
	}
	return a.Ino
}

func text(t *testing.T, fs fabric.FS, ino fabric.Ino) string {
	t.Helper()
	f, err := fs.Open(t.Context(), ino, fabric.OpenRead)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close(t.Context())
	p := make([]byte, 100)
	n, err := f.ReadAt(t.Context(), p, 0)
	if err != nil {
		t.Fatal(err)
	}
	return string(p[:n])
}

// A node loses its session, and with it a lock: another site takes it and reads what was there
// before. What the first had written and not published is set aside, and its open file fails.
func TestLockIsLostWithTheSession(t *testing.T) {
	testenv.Long(t)
	h := local.NewHub(t)
	slow := spoke.Config{Linger: time.Hour} // what is written stays here
	one, two := h.Beside("a", slow), h.Beside("b", slow)
	a, b := one.Portal("main").As(fabric.Root()), two.Portal("main").As(fabric.Root())
	ctx := t.Context()
	ino := makeFile(t, a, "f", "old")
	open := func() fabric.File {
		f, err := a.Open(ctx, ino, fabric.OpenRead|fabric.OpenWrite)
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	locked, free := open(), open()
	l := posix(1, 0)
	l.File = locked
	if err := a.Lock(ctx, ino, l); err != nil {
		t.Fatal(err)
	}
	if _, _, err := locked.WriteAt(ctx, []byte("new"), 0); err != nil {
		t.Fatal(err)
	}
	one.LoseSession()
	if err := b.Lock(ctx, ino, posix(1, 0)); err != nil {
		t.Fatal(err)
	}
	if got := text(t, b, ino); got != "old" {
		t.Errorf("the next holder reads %q", got)
	}
	p := make([]byte, 3)
	for {
		if _, err := locked.ReadAt(ctx, p, 0); err != nil {
			if fabric.CodeOf(err) != fabric.Fenced {
				t.Errorf("the open file whose lock was lost: %v", err)
			}
			break
		}
		time.Sleep(time.Millisecond) // it does not know yet
	}
	if _, _, err := locked.WriteAt(ctx, []byte("late"), 0); fabric.CodeOf(err) != fabric.Fenced {
		t.Errorf("a write through it: %v", err)
	}
	for one.Status().Dirty > 0 {
		time.Sleep(time.Millisecond)
	}
	if n := one.Status().Parked; n != 1 {
		t.Errorf("%d files are parked", n)
	}
	if n, err := free.ReadAt(ctx, p, 0); err != nil || string(p[:n]) != "old" {
		t.Errorf("an open file without a lock reads %q, %v", p[:n], err)
	}
	if got := text(t, b, ino); got != "old" {
		t.Errorf("after all the holder reads %q", got)
	}
	if err := a.TryLock(ctx, ino, posix(1, 0)); fabric.CodeOf(err) != fabric.Locked {
		t.Errorf("the first node's next try: %v", err)
	}
	locked.Close(ctx)
	free.Close(ctx)
}

// Owners at one node that wait for each other: the last one is told.
func TestLocksThatWaitForEachOther(t *testing.T) {
	s := local.NewHub(t).Beside("a", spoke.Config{})
	fs := s.Portal("main").As(fabric.Root())
	f, g := makeFile(t, fs, "f", "f"), makeFile(t, fs, "g", "g")
	const owners = 3 // owner i has byte i of f, or the only one of g, and wants that of the next
	place := func(i uint64) (fabric.Ino, uint64) {
		if i%owners == 0 {
			return g, 0
		}
		return f, i % owners
	}
	for i := range uint64(owners) {
		ino, at := place(i)
		if err := fs.TryLock(t.Context(), ino, posix(i+1, at)); err != nil {
			t.Fatal(err)
		}
	}
	answers := make(chan error, owners)
	var done sync.WaitGroup
	defer done.Wait()
	for i := range uint64(owners) {
		done.Go(func() {
			ino, at := place(i + 1)
			err := fs.Lock(t.Context(), ino, posix(i+1, at))
			answers <- err
			for _, ino := range []fabric.Ino{f, g} { // and its end frees all it has
				whole := posix(i+1, 0)
				whole.End = fabric.LockEnd
				if err := fs.Unlock(context.Background(), ino, whole); err != nil {
					t.Errorf("unlock: %v", err)
				}
			}
		})
	}
	if err := <-answers; fabric.CodeOf(err) != fabric.Loop {
		t.Errorf("the one who closes the circle: %v", err)
	}
	for range owners - 1 {
		if err := <-answers; err != nil {
			t.Errorf("one of the others: %v", err)
		}
	}
}
