package journal

import (
	"errors"
	"testing"

	"github.com/spokefs/spokefs/storage/disk"
)

func TestJournalsShareALimit(t *testing.T) {
	const record = 1000
	limit := NewLimit(100 * record)
	open := func(d disk.Dir) *Journal {
		j, err := Open(Config{Shared: limit}, d, "owner")
		if err != nil {
			t.Fatal(err)
		}
		return j
	}
	fill := func(j *Journal) (places []Place) {
		for {
			p, _, err := j.Append(Record{Type: Write, Ino: 1, Len: record - headLen}, make([]byte, record-headLen))
			if errors.Is(err, ErrFull) {
				return places
			}
			if err != nil {
				t.Fatal(err)
			}
			places = append(places, p)
		}
	}
	expect := func(what string, places []Place, want int) {
		t.Helper()
		if len(places) != want {
			t.Fatalf("%s: %d records fit, want %d", what, len(places), want)
		}
	}
	dirB := disk.NewMem()
	a, b := open(disk.NewMem()), open(dirB)
	defer a.Close()
	first := fill(a)
	expect("the first writer", first, 75)
	expect("the reserved share of the second", fill(b), 25)
	for _, p := range first {
		a.Done(p)
	}
	expect("after the first has flushed", fill(b), 50)
	b.Close()
	b = open(dirB)
	defer b.Close()
	expect("beside the records of an earlier run", fill(a), 25)
}
