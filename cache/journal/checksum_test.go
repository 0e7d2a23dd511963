package journal

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
)

// readable opens a journal, and returns "." for each unpublished record that can be read and "x" for each damaged one.
func readable(t *testing.T, dir disk.Dir) (records string) {
	t.Helper()
	j, err := Open(Config{}, dir, "node")
	mustWork(t, err)
	defer j.Close()
	mustWork(t, j.Replay(func(r Record, p Place) error {
		err := j.ReadAt(p, make([]byte, r.Len), 0)
		if errors.Is(err, storage.ErrCorrupt) {
			records += "x"
			return nil
		}
		records += "."
		return err
	}))
	return records
}

func flip(t *testing.T, dir disk.Dir, name string, off int64, bits byte) {
	t.Helper()
	f, err := dir.Open(name, disk.ReadWrite)
	mustWork(t, err)
	defer f.Close()
	var b [1]byte
	_, err = f.ReadAt(b[:], off)
	mustWork(t, err)
	b[0] ^= bits
	_, err = f.WriteAt(b[:], off)
	mustWork(t, err)
}

func TestAReadChecksTheBlocksThatItTouches(t *testing.T) {
	const size, flipped = 5*blockSize + 100, 2*blockSize + 7
	r := rand.New(rand.NewPCG(1, 2))
	data := make([]byte, size)
	rand.NewChaCha8([32]byte{}).Read(data)
	dir := disk.NewMem()
	j := openApart(t, Config{}, dir)
	place, _, err := j.Append(Record{Type: Write, Ino: 2, Off: minApartOffset, Len: size}, data)
	mustWork(t, err)
	flip(t, dir, dataName(1, 1), flipped, 4)
	edges := []int64{0, 1, blockSize, 2 * blockSize, 3*blockSize - 1, 3 * blockSize, 5 * blockSize, size}
	for range 10 {
		edges = append(edges, r.Int64N(size))
	}
	slices.Sort(edges)
	for i, from := range edges {
		for _, to := range edges[i+1:] {
			got := make([]byte, to-from)
			err := j.ReadAt(place, got, from)
			touches := from < 3*blockSize && to > 2*blockSize
			if touches != errors.Is(err, storage.ErrCorrupt) || !touches && !bytes.Equal(got, data[from:to]) {
				t.Errorf("bytes %d to %d: %v", from, to, err)
			}
		}
	}
	if j.Fault() == nil || j.Probe() != nil {
		t.Errorf("the damage must be reported (%v), and must not stop the node (%v)", j.Fault(), j.Probe())
	}
}

// A flipped bit costs at most its own record, whether or not that was synced.
func TestAFlipIsNeverOtherData(t *testing.T) {
	const data = 30
	for _, sync := range []bool{false, true} {
		for at := range int64(3 * (headLen + data)) {
			dir, w := disk.NewMem(), &work{}
			j, err := Open(Config{}, dir, "node")
			mustWork(t, errors.Join(err, w.append(j, data), w.append(j, data), w.append(j, data)))
			if sync {
				mustWork(t, j.Sync())
			}
			mustWork(t, j.Close())
			flip(t, dir, segmentName(1), at, 1<<(at%8))
			want := []byte("...")
			if at%(headLen+data) >= headLen {
				want[at/(headLen+data)] = 'x'
			}
			if got := readable(t, dir); got != string(want) {
				t.Fatalf("synced %v, a flip at %d: the journal has %q, want %q", sync, at, got, want)
			}
		}
	}
}

func TestTheHeadOfADataFileIsRepaired(t *testing.T) {
	for at := range int64(headLen) {
		dir, w := disk.NewMem(), &work{off: minApartOffset}
		j := openApart(t, Config{}, dir)
		mustWork(t, errors.Join(w.append(j, minApart), w.append(j, 10), j.Close()))
		flip(t, dir, segmentName(1), at, 1)
		if got := readable(t, dir); got != ".." {
			t.Fatalf("a flip at %d: the journal has %q", at, got)
		}
	}
}

func TestASyncedHeadBeyondRepairIsRefused(t *testing.T) {
	dir, w := disk.NewMem(), &work{}
	j, err := Open(Config{}, dir, "node")
	mustWork(t, errors.Join(err, w.append(j, 10), w.append(j, 10), j.Sync(), j.Close()))
	flip(t, dir, segmentName(1), 9, 0xff)
	if _, err := Open(Config{}, dir, "node"); err == nil {
		t.Error("the journal opens without its synced records")
	}
}
