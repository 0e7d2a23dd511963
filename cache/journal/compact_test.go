package journal

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/storage/disk"
)

const (
	slowFile       fabric.Ino = 2
	rotatedSegment            = 8 << 10
	rotatedRecords            = 12 // of each file
)

func mustWork(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// rotate writes a record that stays, and then ten files that are each published and released. beforeRecord is told
// whether the next record is a Published one.
func rotate(t *testing.T, dir disk.Dir, beforeRecord func(published bool)) (j *Journal, released []Place) {
	j, err := Open(Config{Segment: rotatedSegment}, dir, "node")
	mustWork(t, err)
	write := func(ino fabric.Ino) (Place, uint64) {
		place, seq, err := j.Append(Record{Type: Write, Ino: ino, Len: int64(len(data(100)))}, data(100))
		mustWork(t, err)
		return place, seq
	}
	_, slowSeq := write(slowFile)
	for ino := slowFile + 1; ino <= slowFile+10; ino++ {
		var last uint64
		for range rotatedRecords {
			place, seq := write(ino)
			released, last = append(released, place), seq
		}
		if ino == slowFile+5 {
			j.Append(Record{Type: Promised, Ino: slowFile, Seq: slowSeq}, nil)
		}
		beforeRecord(true)
		j.Append(Record{Type: Published, Ino: ino, Seq: last}, nil)
		beforeRecord(false)
	}
	for _, place := range released {
		j.Release(place)
	}
	return j, released
}

// checkRotated checks that a replay has the slow file with its promise, and of any other file nothing or a start.
func checkRotated(t *testing.T, dir disk.Dir) (others int) {
	t.Helper()
	j, err := Open(Config{}, dir, "node")
	mustWork(t, err)
	var slow []Type
	counts := map[fabric.Ino]uint64{}
	mustWork(t, j.Replay(func(r Record, p Place) error {
		got := make([]byte, r.Len)
		if r.Type == Write && (j.ReadAt(p, got, 0) != nil || !bytes.Equal(got, data(100))) {
			t.Errorf("record %d has other data", r.Seq)
		}
		if r.Ino == slowFile {
			slow = append(slow, r.Type)
		} else if counts[r.Ino]++; r.Seq != 1+uint64(r.Ino-slowFile-1)*rotatedRecords+counts[r.Ino] {
			t.Errorf("file %d has a gap before record %d", r.Ino, r.Seq)
		}
		return nil
	}))
	if !slices.Equal(slow, []Type{Write, Promised}) {
		t.Errorf("the slow file has the records %v", slow)
	}
	return len(counts)
}

func TestOneSlowFileKeepsNoOthersOnTheDisk(t *testing.T) {
	dir := disk.NewMem()
	j, released := rotate(t, dir, func(bool) {})
	mustWork(t, j.Compact())
	if err := j.ReadAt(released[len(released)/2], make([]byte, 1), 0); !errors.Is(err, ErrDone) {
		t.Errorf("a read of a compacted record: %v", err)
	}
	mustWork(t, j.Close())

	// A node that begins to keep a copy later gets a whole one.
	j, err := Open(Config{}, dir, "node")
	mustWork(t, err)
	copied := disk.NewMem()
	c := NewCopy(copied)
	for at := (Position{}); at.Before(j.End()); {
		piece, err := j.Tail(at, make([]byte, 4096))
		mustWork(t, errors.Join(err, c.Write(piece)))
		at = piece.End()
	}
	if others := checkRotated(t, copied); others > 0 || c.Size() > 3*rotatedSegment {
		t.Errorf("%d other files and %d bytes are left", others, c.Size())
	}
}

func TestPowerLossAtEachStepOfCompaction(t *testing.T) {
	for name, wrap := range forms {
		t.Run(name, func(t *testing.T) {
			mem, random := disk.NewMem(), rand.New(rand.NewPCG(1, 2))
			var crashes []disk.Dir
			compacting := false
			j, _ := rotate(t, wrap(disk.Faulty(mem, func(op disk.Op, _ string) error {
				if compacting && op.Changes() {
					crashes = append(crashes, mem.Crash(random, random.IntN(101)))
				}
				return nil
			})), func(bool) {})
			compacting = true
			mustWork(t, j.Compact())
			if len(crashes) < 50 {
				t.Fatalf("only %d steps", len(crashes))
			}
			for _, left := range crashes {
				if others := checkRotated(t, wrap(left)); others > 1 { // the last may not have been synced
					t.Errorf("%d published files are back", others)
				}
			}
		})
	}
}

func TestRecordsStayIfTheirPublicationWasNotRecorded(t *testing.T) {
	mem, full := disk.NewMem(), false
	dir := disk.Faulty(mem, func(op disk.Op, _ string) error {
		if op == disk.OpWrite && full {
			full = false // the partial record can be cut off
			return syscall.ENOSPC
		}
		return nil
	})
	j, _ := rotate(t, dir, func(published bool) { full = published })
	mustWork(t, errors.Join(j.Compact(), j.Close()))
	if others := checkRotated(t, mem); others != 10 {
		t.Errorf("%d files are left", others)
	}
}
