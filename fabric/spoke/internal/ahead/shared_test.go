package ahead

import (
	"slices"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch/engine"
	"github.com/spokefs/spokefs/storage"
)

func TestSharedChunkGoesWithItsLastRecord(t *testing.T) {
	const ino = 7
	s := &Source{held: map[fabric.Ino]heldFile{}}
	record := engine.Range{Ino: ino, Shared: true}
	first, second := []storage.Ref{{Len: 1}, {Len: 2}}, []storage.Ref{{Len: 2}, {Len: 3}}
	s.count(engine.Range{Ino: ino}, 3) // a third range stays held
	s.share(ino, first)
	s.share(ino, second)
	if got := s.unshare(s.count(engine.Range{Ino: ino}, -1), record, slices.Clone(first)); !slices.Equal(got, first[:1]) {
		t.Errorf("the first record lets go of %v", got)
	}
	if got := s.unshare(s.count(engine.Range{Ino: ino}, -1), record, slices.Clone(second)); !slices.Equal(got, second) {
		t.Errorf("the second record lets go of %v", got)
	}
}
