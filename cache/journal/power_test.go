package journal

import (
	"bytes"
	"errors"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/storagetest"
)

// steps are what a workload may do.
var steps = map[string]func(j *Journal, w *work) error{
	"small": func(j *Journal, w *work) error { return w.append(j, 100) },
	"large": func(j *Journal, w *work) error { return w.append(j, 3000) }, // with another: a new segment
	"sync": func(j *Journal, w *work) error {
		n := len(w.places)
		err := j.Sync()
		w.synced = n
		return err
	},
	"done": func(j *Journal, w *work) error { // all there is has been published
		old := w.done
		w.done = len(w.places)
		_, _, err := j.Append(Record{Type: Published, Ino: 2, Base: uint64(10 + w.done), Seq: uint64(w.done)}, nil)
		for _, p := range w.places[old:] {
			j.Done(p)
		}
		return err
	},
}

// work is what a workload has done so far; records are numbered from 1.
type work struct {
	places       []Place
	synced, done int
	form         form
	off          int64 // of its writes
}

// form is how a journal sees its disk.
type form func(disk.Dir) disk.Dir

var forms = map[string]form{
	"clear":     func(d disk.Dir) disk.Dir { return d },
	"encrypted": func(d disk.Dir) disk.Dir { return disk.Encrypted(d, disk.Encryption{Key: [32]byte{1}}) },
}

func inEachForm(t *testing.T, test func(*testing.T, form)) {
	for name, f := range forms {
		t.Run(name, func(t *testing.T) { test(t, f) })
	}
}

// bytesOf is the data of a record.
func bytesOf(seq uint64, n int64) []byte {
	return bytes.Repeat([]byte{byte(seq), 0xa5, byte(n)}, int(n))[:n]
}

func (w *work) append(j *Journal, n int64) error {
	seq := uint64(len(w.places) + 1)
	p, got, err := j.Append(Record{Type: Write, Ino: 2, Base: 1, Off: w.off + int64(seq), Len: n}, bytesOf(seq, n))
	if err == nil && got != seq {
		return errors.New("another number")
	}
	w.places = append(w.places, p)
	return err
}

// check opens what a power loss left. The records are the first ones written, in order and whole:
// all that were synced, unless they were published, and of the others as many as there are.
func (w *work) check(t *testing.T, left *disk.Mem) {
	cfg := Config{Segment: 4000}
	j, err := Open(cfg, w.form(left), "node")
	if err != nil {
		t.Fatalf("the journal is refused: %v", err)
	}
	last := uint64(w.done) // what was published may be there or not
	first := true
	see := func(r Record, p Place) error {
		if !first && r.Seq != last+1 || first && r.Seq > last+1 {
			t.Fatalf("record %d after %d", r.Seq, last)
		}
		first, last = false, r.Seq
		got := make([]byte, r.Len)
		if err := j.ReadAt(p, got, 0); err != nil || !bytes.Equal(got, bytesOf(r.Seq, r.Len)) {
			t.Fatalf("record %d has other data: %v", r.Seq, err)
		}
		return nil
	}
	if err := j.Replay(see); err != nil {
		t.Fatal(err)
	}
	if last < uint64(w.synced) {
		t.Fatalf("%d records were synced, %d are left", w.synced, last)
	}
	// It goes on: what is synced from here on outlives the next loss.
	_, next, err := j.Append(Record{Type: Write, Ino: fabric.Ino(3), Len: 4}, []byte("next"))
	if err := errors.Join(err, j.Sync()); err != nil {
		t.Fatal(err)
	}
	again, err := Open(cfg, w.form(left.Crash(nil, 0)), "node")
	if err != nil {
		t.Fatalf("refused after another loss: %v", err)
	}
	found := false
	again.Replay(func(r Record, _ Place) error { found = found || r.Seq == next && r.Ino == 3; return nil })
	if !found {
		t.Fatal("what was synced after the first loss is gone after the second")
	}
}

// Whatever three operations ran when the power was lost: what was synced is there, what is torn is
// recognised, and the journal is never refused.
func TestPowerLoss(t *testing.T) { inEachForm(t, testPowerLoss) }

func testPowerLoss(t *testing.T, form form) {
	for a, first := range steps {
		for b, second := range steps {
			for c, third := range steps {
				t.Run(a+" "+b+" "+c, func(t *testing.T) {
					w := &work{form: form}
					j, err := Open(Config{Segment: 4000}, form(storagetest.Cuts(1, []int{0, 30, 50, 80}, func(left *disk.Mem) { w.check(t, left) })), "node")
					if err != nil {
						t.Fatal(err)
					}
					if err := errors.Join(w.append(j, 1000), first(j, w), second(j, w), third(j, w), w.append(j, 1000), j.Sync()); err != nil {
						t.Error(err)
					}
				})
			}
		}
	}
}

// Damage to what was synced is told from a torn tail also if more was written after it.
func TestDamageIsNoPowerLoss(t *testing.T) { inEachForm(t, testDamageIsNoPowerLoss) }

func testDamageIsNoPowerLoss(t *testing.T, form form) {
	d := form(disk.NewMem())
	w := &work{}
	j, err := Open(Config{}, d, "node")
	if err := errors.Join(err, w.append(j, 100), w.append(j, 100), j.Sync(), w.append(j, 100), j.Close()); err != nil {
		t.Fatal(err)
	}
	f, err := d.Open(segmentName(1), disk.ReadWrite)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte("rot"), headLen+50); err != nil {
		t.Fatal(err)
	}
	if got := readable(t, d); got != "x.." {
		t.Errorf("the journal has %q: a damaged record that was synced is taken for a torn one", got)
	}
}

// The cache shares data files with the journal, and their damage must not matter once the hub has the writes.
func TestDamageToAPublishedWriteIsHarmless(t *testing.T) {
	for _, torn := range []bool{false, true} {
		d, w := disk.NewMem(), &work{off: minApartOffset}
		j := openApart(t, Config{}, d)
		mustWork(t, errors.Join(w.append(j, minApart), j.Sync(), w.append(j, 100)))
		_, _, err := j.Append(Record{Type: Published, Ino: 2, Seq: 1}, nil)
		mustWork(t, errors.Join(err, j.Close()))
		damage := func(name string, off int64) {
			f, err := d.Open(name, disk.ReadWrite)
			mustWork(t, err)
			_, err = f.WriteAt([]byte("rot"), off)
			mustWork(t, err)
		}
		if damage(dataName(1, 1), 50); torn { // the second write, which takes the Published record with it
			damage(segmentName(1), 3*headLen+50)
		}
		if torn {
			if got := readable(t, d); got != "x" {
				t.Errorf("the journal has %q", got)
			}
			continue
		}
		j, err = Open(Config{}, d, "node")
		mustWork(t, err)
		var replayed []uint64
		mustWork(t, j.Replay(func(r Record, _ Place) error {
			replayed = append(replayed, r.Seq)
			return nil
		}))
		if len(replayed) != 1 || replayed[0] != 2 {
			t.Errorf("replayed %v", replayed)
		}
	}
}
