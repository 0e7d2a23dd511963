package journal

import (
	"errors"
	"testing"

	"github.com/spokefs/spokefs/storage/disk"
)

// sized is a disk of so many bytes.
type sized struct {
	directory
	total int64
}

type directory = disk.Dir

func (d sized) Usage() (total, free int64, err error) {
	files, err := d.List()
	free = d.total
	for _, f := range files {
		free -= f.Size
	}
	return d.total, free, err
}

const mib = 1 << 20

// appendUntilFull appends records of 1 MiB in all.
func appendUntilFull(t *testing.T, add func(Record, []byte) (Place, uint64, error)) (places []Place) {
	for data := make([]byte, mib-headLen); ; {
		p, _, err := add(Record{Type: Write, Ino: 2, Len: int64(len(data))}, data)
		if errors.Is(err, ErrFull) {
			return places
		} else if err != nil {
			t.Fatal(err)
		}
		places = append(places, p)
	}
}

func TestRecordsOverflowWhileTheDiskHasRoom(t *testing.T) {
	for _, c := range []struct{ keepFree, least, most int }{{0, 8, 8}, {200, 8, 8}, {48, 80, 80 + 17 + 8}} {
		j, err := Open(Config{Quota: 8 * mib, KeepFree: int64(c.keepFree) * mib}, sized{disk.NewMem(), 128 * mib}, "n")
		if err != nil {
			t.Fatal(err)
		}
		places := appendUntilFull(t, j.AppendOrOverflow)
		if len(places) < c.least || len(places) > c.most {
			t.Errorf("%+v: %d MiB fit", c, len(places))
		}
		for _, p := range places {
			j.Done(p)
		}
		if overflow, _ := j.Overflow(); overflow != 0 || len(appendUntilFull(t, j.Append)) != 8 {
			t.Errorf("%+v: afterwards %d bytes overflow, or the quota has changed", c, overflow)
		}
	}
}

func TestOverflowLeavesTheQuotaToOthers(t *testing.T) {
	for _, restart := range []bool{false, true} {
		dir, cfg := disk.NewMem(), Config{Quota: 8 * mib, Shared: NewLimit(8 * mib), KeepFree: 1}
		j, err := Open(cfg, dir, "n")
		for data, i := make([]byte, mib-headLen), 0; i < 20 && err == nil; i++ {
			_, _, err = j.AppendOrOverflow(Record{Type: Write, Ino: 2, Len: int64(len(data))}, data)
		}
		if err == nil && restart {
			j.Close()
			j, err = Open(cfg, dir, "n")
		}
		if err != nil {
			t.Fatal(err)
		}
		other, err := Open(cfg, disk.NewMem(), "other")
		if err != nil {
			t.Fatal(err)
		}
		if others, own := len(appendUntilFull(t, other.Append)), len(appendUntilFull(t, j.Append)); others != 6 || own != 1 {
			t.Errorf("restart %v: %d MiB fit into another journal, and then %d into this one", restart, others, own)
		}
	}
}
