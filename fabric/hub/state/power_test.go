package state

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/storagetest"
)

// at is the state after n commands of sets.
func at(n uint64) []string {
	out := []string{}
	for i := uint64(1); i <= n; i++ {
		out = append(out, fmt.Sprintf("%03d=%d", i, i))
	}
	return out
}

// sets applies n commands that each add a key.
func sets(m *Machine, n uint64) {
	for i := m.Applied() + 1; n > 0; n, i = n-1, i+1 {
		m.Apply([]uint64{i}, [][]byte{fmt.Appendf(nil, "set %03d %d", i, i)})
	}
}

// Whenever the power is lost, the state is that of one index, no older than what a checkpoint made
// durable, so that the log goes on from there. What was not synced is lost whole: Pebble relies on
// names of one directory to become durable in order, as on ext4 and XFS.
func TestPowerLoss(t *testing.T) {
	var durable atomic.Uint64 // by a checkpoint that has returned
	steps := map[string]func(m *Machine) error{
		"apply": func(m *Machine) error { sets(m, 3); return nil },
		"checkpoint": func(m *Machine) error {
			err := m.Checkpoint("cp")
			durable.Store(m.Applied())
			return err
		},
	}
	check := func(t *testing.T, left *disk.Mem, low uint64) {
		m, err := Open(Config{Apply: script}, left)
		if err != nil {
			t.Fatalf("the state is refused: %v", err)
		}
		defer m.Close()
		if got := m.Applied(); got < low || !slices.Equal(content(m), at(got)) && got > 0 {
			t.Fatalf("%d commands were durable; the state is %q at %d", low, content(m), got)
		}
		sets(m, 1)
		if got := m.Applied(); !slices.Equal(content(m), at(got)) {
			t.Fatalf("going on, it is %q at %d", content(m), got)
		}
	}
	for a, first := range steps {
		for b, second := range steps {
			t.Run(a+" "+b, func(t *testing.T) {
				durable.Store(0)
				type loss struct {
					left *disk.Mem
					low  uint64
				}
				var losses []loss // looked at later: Pebble writes from goroutines of its own
				m, err := Open(Config{Apply: script}, storagetest.Cuts(1, []int{0}, func(left *disk.Mem) {
					losses = append(losses, loss{left, durable.Load()})
				}))
				if err != nil {
					t.Fatal(err)
				}
				sets(m, 2)
				if err := errors.Join(first(m), second(m), m.Close()); err != nil {
					t.Error(err)
				}
				for _, l := range losses {
					check(t, l.left, l.low)
				}
			})
		}
	}
}

// A full disk ends the process, by name, instead of keeping it waiting; with room it goes on where it
// was.
func TestFullDisk(t *testing.T) {
	var full disk.Full
	mem := disk.NewMem()
	died := make(chan error, 100)
	fatal := func(err error) {
		died <- err
		select {} // it must not return
	}
	m, err := Open(Config{Apply: script, Fatal: fatal, MemTable: 256 << 10}, disk.Faulty(mem, full.Plan))
	if err != nil {
		t.Fatal(err)
	}
	sets(m, 2)
	if err := m.Checkpoint("cp"); err != nil {
		t.Fatal(err)
	}
	full.Set(true)
	go func() { // until it waits for room in memory
		for i := uint64(3); ; i++ {
			m.Apply([]uint64{i}, [][]byte{fmt.Appendf(nil, "set x%d %0*d", i, 10_000, 0)})
		}
	}()
	if err := <-died; !errors.Is(err, disk.ErrNoSpace) && !errors.Is(err, unix.ENOSPC) {
		t.Errorf("it ended with %v", err)
	}
	again, err := Open(Config{Apply: script}, mem.Crash(nil, 0))
	if err != nil {
		t.Fatal(err)
	}
	defer again.Close()
	if got := again.Applied(); got < 2 || !slices.Equal(content(again)[:2], at(2)) {
		t.Errorf("afterwards it is %q at %d", content(again), got)
	}
}
