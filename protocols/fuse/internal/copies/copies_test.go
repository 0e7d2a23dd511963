package copies

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func newSet(t *testing.T, limit int64, now *time.Time) func(node uint64, v Version) *Copy {
	s, err := New(t.TempDir(), limit, func() time.Time { return *now })
	if err != nil {
		t.Fatal(err)
	}
	return func(node uint64, v Version) *Copy {
		c, err := s.Use(node, v, nil)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
}

func TestACopyIsUsedOnlyWhenComplete(t *testing.T) {
	data := make([]byte, MinSize+100)
	rand.NewChaCha8([32]byte{}).Read(data)
	v := Version{Size: int64(len(data)), Iver: 1}
	c := newSet(t, 1<<30, new(time.Time))(1, v)
	defer c.Release()
	for _, part := range [][2]int{{2 * page, len(data)}, {2 * page, 3 * page}, {0, page + 1}, {page + 2, 2 * page}, {page, 2 * page}} {
		if c.Holds(v) {
			t.Fatalf("complete before %v", part)
		}
		c.Fill(data[part[0]:part[1]], int64(part[0]))
	}
	if got, err := os.ReadFile(c.place.Path()); err != nil || !bytes.Equal(got, data) || !c.Holds(v) || c.Holds(Version{Size: v.Size, Iver: 2}) {
		t.Errorf("%d bytes, complete %v: %v", len(got), c.Holds(v), err)
	}
	later, broken := Version{Size: v.Size, Iver: 2}, errors.New("broken")
	if err := c.Rewrite(later, func([]byte, int64) (int, error) { return 0, broken }); err != broken || c.Holds(v) || c.Holds(later) {
		t.Errorf("after a failed rewrite the copy is still valid: %v", err)
	}
}

func TestACopyKeepsHoles(t *testing.T) {
	data := make([]byte, MinSize)
	data[3*piece-1] = 1
	v := Version{Size: MinSize}
	c := newSet(t, 1<<30, new(time.Time))(1, v)
	defer c.Release()
	for off := 0; off < len(data); off += piece {
		c.Fill(data[off:off+piece], int64(off))
	}
	if got, err := os.ReadFile(c.place.Path()); err != nil || !bytes.Equal(got, data) || !c.Holds(v) {
		t.Errorf("%d bytes, complete %v: %v", len(got), c.Holds(v), err)
	}
	var info syscall.Stat_t
	if err := syscall.Stat(c.place.Path(), &info); err != nil || info.Blocks*512 > MinSize/2 {
		t.Errorf("it takes %d blocks: %v", info.Blocks, err)
	}
}

func zeros(p []byte, _ int64) (int, error) {
	clear(p)
	return len(p), nil
}

func TestACopyInUseCanAlwaysGrow(t *testing.T) {
	v := Version{Size: MinSize}
	use := newSet(t, 2*MinSize, new(time.Time))
	growing, idle := use(1, v), use(2, v)
	growing.Fill(make([]byte, MinSize), 0)
	idle.Release()
	for _, size := range []int64{MinSize + 4, 2*MinSize + 4} {
		larger := Version{Size: size, Iver: 1}
		if err := growing.Rewrite(larger, zeros); err != nil || !growing.Holds(larger) {
			t.Fatalf("growing to %d bytes: %v", size, err)
		}
	}
	growing.Release()
	if left, err := os.ReadDir(growing.set.dir); err != nil || len(left) != 0 || growing.set.bytes != 0 {
		t.Errorf("%d copies of %d bytes are left beyond the limit: %v", len(left), growing.set.bytes, err)
	}
}

func TestAnErasedCopyStaysEmpty(t *testing.T) {
	v := Version{Size: MinSize}
	c := newSet(t, 2*MinSize, new(time.Time))(1, v)
	defer c.Release()
	c.Fill(make([]byte, MinSize), 0)
	err := c.Rewrite(Version{Size: MinSize, Iver: 1}, func(p []byte, _ int64) (int, error) { return len(p), c.set.Erase() })
	c.Fill(make([]byte, page), 0)
	if info, statErr := c.File().Stat(); err == nil || statErr != nil || info.Size() != 0 || c.Holds(v) {
		t.Errorf("the rewrite: %v; the copy: %v, %v", err, info, statErr)
	}
}

func TestTheLimitHolds(t *testing.T) {
	now, v := time.Unix(1e9, 0), Version{Size: MinSize}
	use := newSet(t, 2*MinSize, &now)
	if use(9, Version{Size: MinSize - 1}) != nil || use(9, Version{Size: 3 * MinSize}) != nil {
		t.Error("a file that is too small or too large got a copy")
	}
	inUse, idle := use(1, v), use(2, v)
	defer inUse.Release()
	idle.Release()
	if use(3, v) != nil || use(1, Version{Size: MinSize, Iver: 1}) != nil {
		t.Error("a copy was replaced that is in use, or was a moment ago")
	}
	now = now.Add(keepFor)
	third := use(3, v)
	if _, err := os.Stat(idle.place.Path()); third == nil || err == nil || use(4, v) != nil {
		t.Fatalf("exactly the idle copy must make room: %v", err)
	}
	third.Release()
}

func TestTheScrubFindsDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data := make([]byte, MinSize+100)
		rand.NewChaCha8([32]byte{}).Read(data)
		v := Version{Size: int64(len(data)), Iver: 1}
		use := newSet(t, 1<<30, new(time.Time))
		c, incomplete := use(1, v), use(2, v)
		defer c.Release()
		defer incomplete.Release()
		c.Fill(data[page+1:], page+1)
		c.Fill(data[:3*page], 0)
		incomplete.Fill(data[:page+1], 0)
		found := make(chan uint64, 10)
		go c.set.Scrub(t.Context(), func(node uint64) { found <- node })
		for name, damage := range map[string]func(){
			"a changed byte": func() { c.File().WriteAt([]byte{^data[MinSize]}, MinSize) },
			"a lost end":     func() { c.File().Truncate(MinSize) },
			"swapped pages": func() {
				c.File().WriteAt(data[:page], page)
				c.File().WriteAt(data[page:2*page], 0)
			},
		} {
			if time.Sleep(2 * scrubPause); len(found) > 0 || !c.Holds(v) {
				t.Fatal("an intact copy counts as damaged")
			}
			damage()
			if time.Sleep(2 * scrubPause); len(found) != 1 || <-found != 1 || c.Holds(v) {
				t.Fatalf("%s was not found once", name)
			}
			if err := c.Rewrite(v, bytes.NewReader(data).ReadAt); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestATruncatedCopyIsNotUsed(t *testing.T) {
	use, v := newSet(t, 1<<30, new(time.Time)), Version{Size: MinSize}
	c := use(1, v)
	c.Fill(make([]byte, MinSize), 0)
	c.Release()
	if err := os.Truncate(c.place.Path(), page); err != nil {
		t.Fatal(err)
	}
	if use(1, v).Holds(v) {
		t.Error("it counts as complete")
	}
}

func TestNoCopyIsLargerThanTheFreeSpace(t *testing.T) {
	if newSet(t, 1<<62, new(time.Time))(1, Version{Size: 1 << 60}) != nil {
		t.Error("there is a copy")
	}
}

func TestOutdatedCopiesGoOnceTheyAreUnused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		use, v := newSet(t, 1<<30, new(time.Time)), Version{Size: MinSize}
		current, deleted, open := use(1, v), use(2, v), use(3, v)
		current.Release()
		deleted.Release()
		go current.set.Sweep(t.Context(), func(node uint64, _ Version) bool { return node != current.node })
		time.Sleep(sweepPause + time.Second)
		for c, stays := range map[*Copy]bool{current: true, deleted: false, open: true} {
			if _, err := os.Stat(c.place.Path()); err == nil != stays {
				t.Errorf("the copy of node %d: %v", c.node, err)
			}
		}
	})
}
