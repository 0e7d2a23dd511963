package journal

import (
	"errors"
	"testing"

	"github.com/spokefs/spokefs/internal/golden"
	"github.com/spokefs/spokefs/storage/disk"
)

func TestGoldenNote(t *testing.T) {
	d := disk.NewMem()
	j, err := Open(Config{}, d, "node")
	if err != nil {
		t.Fatal(err)
	}
	_, seq, err := j.Append(Record{Type: Truncate, Ino: 3, History: 0x0102030405060708}, nil)
	if err := errors.Join(err, j.Annotate(seq, []byte("note")), j.Close()); err != nil {
		t.Fatal(err)
	}
	golden.Format(t, "testdata/note-v3.golden", content(t, d, segmentName(1)))
}

func TestANoteLastsAsLongAsItsRecord(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	d := disk.NewMem()
	j, err := Open(Config{Segment: 8 << 10}, d, "node")
	check(err)
	_, slow, err := j.Append(Record{Type: Truncate, Ino: 3, History: 7}, nil)
	check(errors.Join(err, j.Annotate(slow, []byte("first"))))
	const others = 100
	for i := range others {
		place, seq, err := j.Append(Record{Type: Write, Ino: 4, Len: 500}, make([]byte, 500))
		check(errors.Join(err, j.Annotate(seq, []byte("of a published record"))))
		_, _, err = j.Append(Record{Type: Published, Ino: 4, Seq: seq}, nil)
		check(err)
		j.Done(place)
		if i == others/2 {
			check(j.Annotate(slow, []byte("second")))
		}
	}
	check(errors.Join(j.Compact(), j.Close()))

	j, err = Open(Config{}, d, "node")
	check(err)
	defer j.Close()
	if notes := j.TakeNotes(); string(notes[slow]) != "second" || len(notes) > others/2 {
		t.Errorf("the note is %q, among %d", notes[slow], len(notes))
	}
	var replayed []Record
	check(j.Replay(func(r Record, _ Place) error {
		replayed = append(replayed, r)
		return nil
	}))
	if live, _ := j.Live(); len(replayed) != 1 || replayed[0].History != 7 || live != headLen {
		t.Errorf("replayed %+v, with %d live bytes", replayed, live)
	}
}
