package namespace

import (
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// scanCounter counts the records that are scanned.
type scanCounter struct {
	kv.View
	records int
}

func (c *scanCounter) Scan(from, to []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func([]byte, []byte) bool) {
		for key, value := range c.View.Scan(from, to) {
			if c.records++; !yield(key, value) {
				return
			}
		}
	}
}

func TestDrainableDoesNotReadAllOfALargeNamespace(t *testing.T) {
	const first, last = fabric.Ino(100), fabric.Ino(200)
	v := &scanCounter{View: &kv.Mem{}}
	name := func(dir fabric.Ino, name string, ino fabric.Ino) {
		v.Set(dentryKey(dir, name), binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(ino)), 0))
	}
	for _, ino := range []fabric.Ino{1001, 1002, 1003, 1004} {
		n := &node{Ino: ino, Type: fabric.TypeFile, Nlink: 1, Size: 1}
		n.Content = Content{Size: 1, Inline: []byte("x")}
		save(v, inoKey(keyInode, ino), func(w *writer) { w.node(n) })
		v.Set(inoKey(keyInline, ino), n.Content.Inline)
	}
	name(first, "a", 1004)
	name(first, "b", 1003)
	for i := range 2 * minEntries {
		name(first+1, fmt.Sprintf("%08d", i), 5000)
	}
	name(last, "a", 1002)
	name(last, "b", 1001)
	if got, want := Drainable(v, 1, 1, 10), []fabric.Ino{1004, 1003, 1001, 1002}; !slices.Equal(got, want) {
		t.Errorf("got %d, want %d", got, want)
	}
	if v.records > minEntries+100 {
		t.Errorf("it has read %d records", v.records)
	}
}
