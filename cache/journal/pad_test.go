package journal

import (
	"errors"
	"testing"

	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/storagetest"
)

// syncSmall appends and syncs n small records, one by one.
func (w *work) syncSmall(t *testing.T, j *Journal, n int) {
	t.Helper()
	for range n {
		if err := errors.Join(w.append(j, 20), steps["sync"](j, w)); err != nil {
			t.Fatal(err)
		}
	}
}

func firstSegmentSize(t *testing.T, d disk.Dir) int64 {
	t.Helper()
	info, err := d.Stat(segmentName(1))
	if err != nil {
		t.Fatal(err)
	}
	return info.Size
}

func TestSmallSyncsDoNotGrowTheFile(t *testing.T) {
	d, w := disk.NewMem(), &work{form: forms["clear"]}
	j, err := Open(Config{}, d, "node")
	if err != nil {
		t.Fatal(err)
	}
	w.syncSmall(t, j, padAfter-1)
	if size := firstSegmentSize(t, d); size != j.End().Off {
		t.Errorf("a few syncs have made a file of %d bytes for %d", size, j.End().Off)
	}
	w.syncSmall(t, j, 1)
	padded := firstSegmentSize(t, d)
	w.syncSmall(t, j, 100)
	if size := firstSegmentSize(t, d); size != padded || size > 2*padding {
		t.Errorf("the file had %d bytes, and has %d", padded, size)
	}
	w.check(t, d.Crash(nil, 0))
	if err := j.Close(); err != nil || firstSegmentSize(t, d) != j.End().Off {
		t.Errorf("the closed file has %d bytes for %d: %v", firstSegmentSize(t, d), j.End().Off, err)
	}
}

// The power fails before each write, while segments are padded, filled and followed by others.
func TestPowerLossWithPadding(t *testing.T) {
	inEachForm(t, func(t *testing.T, form form) {
		w := &work{form: form}
		j, err := Open(Config{Segment: 4000}, form(storagetest.Cuts(1, []int{0, 50, 100}, func(left *disk.Mem) { w.check(t, left) })), "node")
		if err != nil {
			t.Fatal(err)
		}
		w.syncSmall(t, j, 3*padAfter)
		if len(j.segments) < 3 {
			t.Errorf("only %d segments", len(j.segments))
		}
	})
}

func TestPaddingNeedsNoRoom(t *testing.T) {
	full, d, w := true, disk.NewMem(), &work{form: forms["clear"]}
	j, err := Open(Config{}, filling{d, &full}, "node") // only writes as small as these records succeed
	if err != nil {
		t.Fatal(err)
	}
	w.syncSmall(t, j, 3*padAfter)
	w.check(t, d.Crash(nil, 0))
}
