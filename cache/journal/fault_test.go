package journal

import (
	"errors"
	"slices"
	"syscall"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/storage/disk"
)

func TestAJournalGoesOnAfterAFailedWrite(t *testing.T) {
	const size = 20 << 10 // so that a record takes two writes
	for good := range 12 {
		d, left := disk.NewMem(), -1
		j, err := Open(Config{Segment: 3 * size}, disk.Faulty(d, func(op disk.Op, _ string) error {
			switch {
			case op != disk.OpWrite && op != disk.OpOpen:
			case left == 0:
				return syscall.EIO
			default:
				left--
			}
			return nil
		}), "node")
		if err != nil {
			t.Fatal(err)
		}
		var accepted, replayed []fabric.Ino
		write := func(from fabric.Ino) {
			for ino := from; ino < from+8; ino++ {
				if _, _, err := j.Append(Record{Type: Write, Ino: ino, Len: size}, make([]byte, size)); err == nil {
					accepted = append(accepted, ino)
				}
			}
		}
		left = good
		if write(10); !errors.Is(j.Fault(), syscall.EIO) {
			t.Errorf("after %d operations, the fault is %v", good, j.Fault())
		}
		left = -1
		write(20)
		if err := errors.Join(j.Fault(), j.Sync(), j.Close()); err != nil || !slices.Contains(accepted, 20) {
			t.Fatalf("after %d operations, it has accepted %v: %v", good, accepted, err)
		}
		if j, err = Open(Config{}, d, "node"); err != nil {
			t.Fatal(err)
		}
		err = j.Replay(func(r Record, _ Place) error {
			replayed = append(replayed, r.Ino)
			return nil
		})
		if err := errors.Join(err, j.Close()); err != nil || !slices.Equal(replayed, accepted) {
			t.Errorf("after %d operations, it replays %v and not %v: %v", good, replayed, accepted, err)
		}
	}
}

func TestAFailedReadIsAFaultWhileItsRecordIsNeeded(t *testing.T) {
	var failure error
	j, err := Open(Config{}, disk.Faulty(disk.NewMem(), func(disk.Op, string) error { return failure }), "node")
	if err != nil {
		t.Fatal(err)
	}
	defer j.Close()
	data := make([]byte, 10)
	write := func() Place {
		p, _, err := j.Append(Record{Type: Write, Ino: 2, Len: 10}, data)
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	for how, end := range map[string]func(Place){"read": func(p Place) { j.ReadAt(p, data, 0) }, "done": j.Done} {
		p := write()
		failure = syscall.EIO
		j.ReadAt(p, data, 0)
		failure = nil
		j.ReadAt(write(), data, 0)
		if !errors.Is(j.Fault(), syscall.EIO) {
			t.Errorf("after a failed read, the fault is %v", j.Fault())
		}
		end(p)
		if j.Fault() != nil {
			t.Errorf("the record is %s, and the fault is %v", how, j.Fault())
		}
	}
}
