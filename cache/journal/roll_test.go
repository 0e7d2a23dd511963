package journal

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/spokefs/spokefs/storage/disk"
)

// slowDisk holds up the next call of one kind until its result is sent.
type slowDisk struct {
	op     disk.Op
	armed  atomic.Bool
	result chan error
}

func (d *slowDisk) plan(op disk.Op, _ string) error {
	if op == d.op && d.armed.Swap(false) {
		return <-d.result
	}
	return nil
}

func TestAFullSegmentIsSyncedWithoutTheLock(t *testing.T) { inEachForm(t, testRollWithoutLock) }

func testRollWithoutLock(t *testing.T, form form) {
	for _, result := range []error{nil, errors.New("broken")} {
		synctest.Test(t, func(t *testing.T) {
			mem, slow, cfg := disk.NewMem(), &slowDisk{op: disk.OpSync, result: make(chan error)}, Config{Segment: 100_000}
			j, err := Open(cfg, disk.Faulty(form(mem), slow.plan), "n")
			if err != nil {
				t.Fatal(err)
			}
			write := func(n int64) (Place, error) {
				p, _, err := j.Append(Record{Type: Write, Ino: 2, Len: n}, make([]byte, n))
				return p, err
			}
			first, _ := write(99_000)
			slow.armed.Store(true)
			var writers sync.WaitGroup
			for range 2 {
				writers.Go(func() {
					if _, err := write(40_000); !errors.Is(err, result) {
						t.Errorf("a large write: %v, want %v", err, result)
					}
				})
			}
			synctest.Wait()
			small, err := write(5000)
			if err := errors.Join(err, j.ReadAt(first, make([]byte, 10), 0)); err != nil || slow.armed.Load() || small.segment != first.segment {
				t.Errorf("during the fsync: %+v, %v", small, err)
			}
			slow.result <- result
			writers.Wait()
			if err := j.Sync(); !errors.Is(err, result) {
				t.Fatalf("Sync: %v, want %v", err, result)
			} else if err != nil {
				return
			}
			after, err := Open(cfg, form(mem.Crash(nil, 0)), "n")
			if err != nil || len(after.old) != 4 || len(after.segments) != 2 {
				t.Errorf("after a power loss: %+v, %v", after, err)
			}
		})
	}
}

func TestOnlyWritersWaitForAWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem, slow, cfg := disk.NewMem(), &slowDisk{op: disk.OpWrite, result: make(chan error)}, Config{Segment: 100_000}
		j, err := Open(cfg, disk.Faulty(mem, slow.plan), "n")
		if err != nil {
			t.Fatal(err)
		}
		write := func(n int64) Place {
			p, _, err := j.Append(Record{Type: Write, Ino: 2, Len: n}, make([]byte, n))
			if err != nil {
				t.Error(err)
			}
			return p
		}
		first, second := write(99_000), write(40_000)
		end := j.End()
		slow.armed.Store(true)
		go write(40_000)
		synctest.Wait()
		if !j.mu.TryLock() {
			t.Fatal("the write holds the lock")
		}
		j.mu.Unlock()
		j.Done(first)
		piece, err := j.Tail(Position{}, make([]byte, 100_000))
		if err := errors.Join(err, j.ReadAt(second, make([]byte, 10), 0)); err != nil || piece.End() != end {
			t.Errorf("during the write, a copy reaches %v of %v: %v", piece.End(), end, err)
		}
		slow.result <- nil
		synctest.Wait()
		if err := j.Sync(); err != nil {
			t.Fatal(err)
		}
		if after, err := Open(cfg, mem.Crash(nil, 0), "n"); err != nil || len(after.old) != 2 {
			t.Errorf("after a power loss: %+v, %v", after, err)
		}
	})
}
