package journal

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage/disk"
)

// The journal is compacted after each piece that is copied, and the copy's disk may lose power at any step.
func TestACopyIsCompactedWithoutGaps(t *testing.T) {
	testenv.Long(t)
	for name, wrap := range forms {
		t.Run(name, func(t *testing.T) {
			mem, random := disk.NewMem(), rand.New(rand.NewPCG(1, 2))
			var crashes []disk.Dir
			c := NewCopy(wrap(disk.Faulty(mem, func(op disk.Op, _ string) error {
				if op.Changes() {
					crashes = append(crashes, mem.Crash(random, random.IntN(101)))
				}
				return nil
			})))
			j, _ := rotate(t, disk.NewMem(), func(bool) {})
			var at Position
			catchUp := func() {
				for at.Before(j.End()) {
					piece, err := j.Tail(at, make([]byte, 3000))
					mustWork(t, errors.Join(err, c.Write(piece), j.Compact()))
					at = piece.End()
				}
			}
			catchUp()
			whole := c.Size()
			for range 100 {
				place, seq, err := j.Append(Record{Type: Write, Ino: slowFile + 11, Len: int64(len(data(100)))}, data(100))
				mustWork(t, err)
				j.Append(Record{Type: Published, Ino: slowFile + 11, Seq: seq}, nil)
				j.Release(place)
				catchUp()
			}
			if c.Size() > whole*5/4 {
				t.Errorf("the copy has grown from %d to %d bytes", whole, c.Size())
			}
			for _, left := range crashes {
				checkNoGaps(t, wrap(left))
			}
		})
	}
}

// The writer syncs each record, and the copy only the first. Small pieces divide the records' heads.
func TestACopyTellsATornTailFromDamage(t *testing.T) {
	for _, pieceSize := range []int{1, 50, 4096} {
		for damaged, left := range []string{"x..", "."} {
			j, err := Open(Config{}, disk.NewMem(), "node")
			mustWork(t, err)
			dir := disk.NewMem()
			c := NewCopy(dir)
			var places []Place
			for at := (Position{}); len(places) < 3; {
				place, _, err := j.Append(Record{Type: Write, Ino: slowFile, Len: 100}, make([]byte, 100))
				mustWork(t, errors.Join(err, j.Sync()))
				for at.Before(j.End()) {
					piece, err := j.Tail(at, make([]byte, pieceSize))
					mustWork(t, errors.Join(err, c.Write(piece)))
					at = piece.End()
				}
				if places = append(places, place); len(places) == 1 {
					mustWork(t, c.Sync())
				}
			}
			_, err = c.last.WriteAt([]byte("rot"), places[damaged].off+headLen)
			mustWork(t, errors.Join(err, c.Close()))
			if got := readable(t, dir); got != left {
				t.Errorf("pieces of %d bytes, record %d changed: %q is left", pieceSize, damaged, got)
			}
		}
	}
}

// checkNoGaps checks that a replay has the slow file, and otherwise only the last records that were written.
func checkNoGaps(t *testing.T, dir disk.Dir) {
	t.Helper()
	j, err := Open(Config{}, dir, "node")
	mustWork(t, err)
	var last uint64
	mustWork(t, j.Replay(func(r Record, _ Place) error {
		if r.Ino == slowFile {
			return nil
		}
		if last != 0 && r.Seq != last+1 {
			t.Errorf("record %d follows record %d", r.Seq, last)
		}
		last = r.Seq
		return nil
	}))
	if last != 0 && last != j.seq {
		t.Errorf("the replay ends with record %d of %d", last, j.seq)
	}
}
