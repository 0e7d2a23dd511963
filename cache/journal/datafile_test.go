package journal

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/golden"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/storagetest"
)

// Two large records fill a file.
var apartConfig = Config{Segment: 5 * minApart / 2}

func openApart(t *testing.T, cfg Config, dir disk.Dir) *Journal {
	t.Helper()
	j, err := Open(cfg, dir, "node")
	mustWork(t, err)
	return j
}

// appendLarge writes a record whose data depends on the inode and the offset.
func appendLarge(j *Journal, ino fabric.Ino, block int64) (Place, error) {
	r := Record{Type: Write, Ino: ino, Off: minApartOffset + block*minApart, Len: minApart}
	place, _, err := j.Append(r, largeData(r))
	return place, err
}

func largeData(r Record) []byte { return bytesOf(uint64(r.Ino)<<4+uint64(r.Off/minApart), r.Len) }

// replayLarge opens a journal, checks the data of its records, and counts them.
func replayLarge(t *testing.T, dir disk.Dir) (records int) {
	t.Helper()
	j := openApart(t, apartConfig, dir)
	defer j.Close()
	mustWork(t, j.Replay(func(r Record, p Place) error {
		got := make([]byte, r.Len)
		if err := j.ReadAt(p, got, 0); err != nil || !bytes.Equal(got, largeData(r)) {
			t.Errorf("record %d has other data: %v", r.Seq, err)
		}
		records++
		return nil
	}))
	return records
}

func dataFilesIn(t *testing.T, dir disk.Dir) (n int) {
	entries, err := dir.List()
	mustWork(t, err)
	for _, e := range entries {
		if strings.HasSuffix(e.Name, dataSuffix) {
			n++
		}
	}
	return n
}

// It is TestPowerLoss for records in data files.
func TestPowerLossWithDataFiles(t *testing.T) {
	inEachForm(t, func(t *testing.T, form form) {
		for _, names := range []string{
			"apart sync apart apart small sync",
			"apart small apart apart sync done apart sync",
			"apart apart apart apart apart done sync apart",
			"small sync apart done apart apart apart done small",
		} {
			w := &work{form: form, off: minApartOffset}
			j := openApart(t, apartConfig, form(storagetest.Cuts(1, []int{0, 50, 80}, func(left *disk.Mem) { w.check(t, left) })))
			for name := range strings.FieldsSeq(names) {
				if name == "apart" {
					mustWork(t, w.append(j, minApart))
				} else {
					mustWork(t, steps[name](j, w))
				}
			}
		}
	})
}

func TestAWriterDoesNotWaitForAnothersData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem, thaw := disk.NewMem(), make(chan struct{})
		j := openApart(t, Config{}, disk.Faulty(mem, func(op disk.Op, name string) error {
			if op == disk.OpWrite && strings.HasSuffix(name, dataName(1, 1)) {
				<-thaw
			}
			return nil
		}))
		var frozen sync.WaitGroup
		frozen.Go(func() { appendLarge(j, 2, 0) })
		synctest.Wait()
		for block := range int64(3) {
			_, err := appendLarge(j, 3, block)
			mustWork(t, errors.Join(err, j.Sync()))
		}
		if n := replayLarge(t, mem.Crash(nil, 0)); n != 3 {
			t.Errorf("%d records are durable, want 3", n)
		}
		close(thaw)
		frozen.Wait()
	})
}

func TestConcurrentWritersLoseNothingAcrossSegments(t *testing.T) {
	inEachForm(t, func(t *testing.T, form form) {
		const writers, each = maxDataFiles + 4, 5
		mem := disk.NewMem()
		j := openApart(t, Config{Segment: 8 * minApart}, form(mem))
		var all sync.WaitGroup
		for ino := range fabric.Ino(writers) {
			all.Go(func() {
				for block := range int64(each) {
					if _, err := appendLarge(j, 2+ino, block); err != nil || block == 2 && j.Sync() != nil {
						t.Error("a write or an fsync has failed:", err)
					}
				}
			})
		}
		all.Wait()
		mustWork(t, j.Sync())
		if n := replayLarge(t, form(mem.Crash(nil, 0))); n != writers*each || dataFilesIn(t, mem) == 0 {
			t.Errorf("%d records in %d data files", n, dataFilesIn(t, mem))
		}
	})
}

func TestLostDataThatWasSyncedIsReported(t *testing.T) {
	for name, damage := range map[string]func(disk.Dir, disk.File) error{
		"missing": func(d disk.Dir, _ disk.File) error { return d.Remove(dataName(1, 1)) },
		"short":   func(_ disk.Dir, f disk.File) error { return f.Truncate(100) },
		"changed": func(_ disk.Dir, f disk.File) error { _, err := f.WriteAt([]byte("x"), 100); return err },
	} {
		dir := disk.NewMem()
		j := openApart(t, apartConfig, dir)
		_, err := appendLarge(j, 2, 0)
		mustWork(t, errors.Join(err, j.Sync(), j.Close()))
		f, err := dir.Open(dataName(1, 1), disk.ReadWrite)
		mustWork(t, errors.Join(err, damage(dir, f)))
		if got := readable(t, dir); got != "x" || dataFilesIn(t, dir) == 0 && name != "missing" {
			t.Errorf("%s: the journal has %q, or removes the data file", name, got)
		}
	}
}

func TestTheLogTakesWhatADataFileRefuses(t *testing.T) {
	for _, failing := range []disk.Op{disk.OpOpen, disk.OpWrite} {
		mem := disk.NewMem()
		j := openApart(t, apartConfig, disk.Faulty(mem, func(op disk.Op, name string) error {
			if op == failing && strings.HasSuffix(name, dataSuffix) {
				return disk.ErrNoSpace
			}
			return nil
		}))
		for block := range int64(3) {
			_, err := appendLarge(j, 2, block)
			mustWork(t, errors.Join(err, j.Sync()))
		}
		if n := replayLarge(t, mem.Crash(nil, 0)); n != 3 {
			t.Errorf("%d records are left after failures of op %v", n, failing)
		}
	}
}

func TestAFullJournalWritesNoData(t *testing.T) {
	dir := disk.NewMem()
	if _, err := appendLarge(openApart(t, Config{Quota: minApart / 2}, dir), 2, 0); err != ErrFull || dataFilesIn(t, dir) > 0 {
		t.Errorf("%d data files: %v", dataFilesIn(t, dir), err)
	}
}

func TestACopyHasTheBytesOfVersion3(t *testing.T) {
	withoutDataFiles := disk.Faulty(disk.NewMem(), func(op disk.Op, name string) error {
		if op == disk.OpOpen && strings.HasSuffix(name, dataSuffix) {
			return disk.ErrNoSpace
		}
		return nil
	})
	var copies [2][]byte
	for i, dir := range []disk.Dir{withoutDataFiles, disk.NewMem()} {
		j := openApart(t, Config{}, dir)
		for n := range int64(4) {
			_, err := appendLarge(j, fabric.Ino(2+n%2), n)
			mustWork(t, errors.Join(err, j.Sync()))
		}
		for at, size := (Position{}), 1; at.Before(j.End()); size = size*7%50_021 + 1 {
			piece, err := j.Tail(at, make([]byte, size))
			mustWork(t, err)
			copies[i], at = append(copies[i], piece.Data...), piece.End()
		}
		if dataFilesIn(t, j.dir) != 2*i {
			t.Fatalf("%d data files", dataFilesIn(t, j.dir))
		}
	}
	if !bytes.Equal(copies[0], copies[1]) {
		t.Error("the copies differ")
	}
}

func TestDataFilesGoWithTheirRecords(t *testing.T) {
	var crashes []*disk.Mem
	dir := storagetest.Cuts(1, []int{50}, func(left *disk.Mem) { crashes = append(crashes, left) })
	j := openApart(t, apartConfig, dir)
	slow, err := appendLarge(j, 2, 0)
	mustWork(t, errors.Join(err, j.Sync()))
	crashes = nil
	for block := range int64(9) {
		place, err := appendLarge(j, 3, block)
		mustWork(t, err)
		j.Append(Record{Type: Published, Ino: 3, Seq: j.seq}, nil)
		j.Release(place)
	}
	before := dataFilesIn(t, dir)
	if mustWork(t, j.Compact()); dataFilesIn(t, dir) != 3 {
		t.Errorf("compaction has left %d of %d data files, want those of the first and the last segment", dataFilesIn(t, dir), before)
	}
	for _, left := range crashes {
		if replayLarge(t, left) == 0 {
			t.Fatal("a power loss has lost the slow file's record")
		}
	}
	if j.Done(slow); dataFilesIn(t, dir) != 1 {
		t.Errorf("%d data files are left, want that of the last segment", dataFilesIn(t, dir))
	}
}

func TestALastSegmentWithManyDataFilesDoesNotStay(t *testing.T) {
	dir := disk.NewMem()
	j := openApart(t, Config{Segment: 1 << 20}, dir)
	var places []Place
	for n := range int64(48) {
		place, err := appendLarge(j, fabric.Ino(2+n%8), n/8)
		mustWork(t, err)
		places = append(places, place)
	}
	for _, place := range places {
		j.Done(place)
	}
	if len(j.segments) != 1 || j.segments[0].number != 2 || dataFilesIn(t, dir) > 0 {
		t.Errorf("%d data files are left in %d segments", dataFilesIn(t, dir), len(j.segments))
	}
}

func TestASealedDataFileKeepsItsBytes(t *testing.T) {
	dir, err := disk.OS(t.TempDir())
	mustWork(t, err)
	j := openApart(t, Config{}, dir)
	defer j.Close()
	var located []string
	for block := range int64(3) {
		place, err := appendLarge(j, 2, block)
		mustWork(t, err)
		file, off, ok := j.Locate(place)
		stored, err := os.ReadFile(file.Path())
		if !ok || err != nil || !bytes.Equal(stored[off:], largeData(Record{Ino: 2, Off: minApartOffset + block*minApart, Len: minApart})) {
			t.Fatalf("block %d is not where Locate says: %v", block, err)
		}
		if located = append(located, fmt.Sprint(file.number, "@", off)); block == 1 {
			file.Seal()
		}
	}
	if got := strings.Join(located, " "); got != "1@0 1@131072 2@0" {
		t.Errorf("the blocks lie at %s", got)
	}
}

func TestGoldenVersion4(t *testing.T) {
	dir := disk.NewMem()
	j := openApart(t, Config{}, dir)
	for n := range int64(3) {
		_, err := appendLarge(j, fabric.Ino(2+n%2), n)
		mustWork(t, err)
	}
	mustWork(t, errors.Join(j.Sync(), j.Close()))
	golden.Format(t, "testdata/segment-v4.golden", content(t, dir, segmentName(1)))
	if n := replayLarge(t, dir); n != 3 || len(content(t, dir, "0000000000000001-01.data")) != 2*minApart {
		t.Errorf("%d records, or another layout of the data files", n)
	}
}
