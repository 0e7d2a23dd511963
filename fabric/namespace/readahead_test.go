package namespace

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// searchCounter counts the calls that reach a view.
type searchCounter struct {
	kv.View
	searches, scans int
}

func (c *searchCounter) Get(key []byte) ([]byte, bool) {
	c.searches++
	return c.View.Get(key)
}

func (c *searchCounter) Scan(from, to []byte) iter.Seq2[[]byte, []byte] {
	c.searches++
	c.scans++
	return c.View.Scan(from, to)
}

func TestReadingAheadGivesTheSameRecordsWithFewSearches(t *testing.T) {
	const inodes = 3000
	random := rand.New(rand.NewPCG(1, 2))
	plain := &kv.Mem{}
	for ino := range fabric.Ino(inodes) {
		if random.IntN(10) > 0 {
			plain.Set(inoKey(keyInode, ino), fmt.Append(nil, "live ", ino))
		}
		if random.IntN(50) == 0 {
			plain.Set(keptKey(inoKey(keyInode, ino), random.Uint32N(4)), fmt.Append(nil, "kept ", ino))
		}
	}
	counter := &searchCounter{View: plain}
	snapshot := Snapshot{seq: 2, next: inodes}
	direct := snapshotView{plain, snapshot}
	ahead := snapshotView{ReadingAhead(counter), snapshot}
	compare := func(ino int) {
		key := inoKey(keyInode, fabric.Ino(ino))
		want, exists := direct.Get(key)
		if got, ok := ahead.Get(key); ok != exists || string(got) != string(want) {
			t.Fatalf("inode %d is %q, want %q", ino, got, want)
		}
	}
	for ino := range inodes {
		compare(ino)
	}
	if counter.searches > inodes/20 {
		t.Errorf("%d searches for %d inodes in order", counter.searches, inodes)
	}
	for _, ino := range random.Perm(inodes) {
		compare(ino)
	}
}

// Prefetch asks for the inodes of a shuffled epoch.
func TestARandomOrderMakesFewScans(t *testing.T) {
	const inodes, wanted = 100_000, 1000
	plain := &kv.Mem{}
	for ino := range fabric.Ino(inodes) {
		plain.Set(inoKey(keyInode, ino), []byte("inode"))
	}
	counter := &searchCounter{View: plain}
	ahead := ReadingAhead(counter)
	for _, ino := range rand.New(rand.NewPCG(1, 2)).Perm(inodes)[:wanted] {
		if _, ok := ahead.Get(inoKey(keyInode, fabric.Ino(ino))); !ok {
			t.Fatalf("inode %d is missing", ino)
		}
	}
	if counter.scans > wanted/20 {
		t.Errorf("%d scans for %d inodes", counter.scans, wanted)
	}
}

func TestASnapshotIsListedWithFewSearches(t *testing.T) {
	const files = 1000
	s := newSlots(t)
	do := s.sender()
	for _, name := range rand.New(rand.NewPCG(1, 2)).Perm(files) {
		do(fileBy(fabric.Root(), fmt.Sprint(name), 0o600))
	}
	s.hub(&TakeSnapshot{Name: "v1", Root: fabric.RootIno})
	do(&Remove{Dir: fabric.RootIno, Name: "500", Kind: fabric.RemoveFile, Who: fabric.Root()})
	dir := fabric.RootIno.In(slices.Collect(Snapshots(&s.v))[0].Number)
	list := func(v kv.View) []Dirent {
		page, _ := ListByCookie(v, dir, 0, files)
		for i := range page {
			page[i].Inode, _ = GetPartial(v, page[i].Inode.Ino)
		}
		return page
	}

	counter := &searchCounter{View: &s.v}
	got, want := list(ReadingAhead(WithPast(counter))), list(WithPast(&s.v))
	if len(got) != files || !reflect.DeepEqual(got, want) {
		t.Errorf("reading ahead lists %d files that differ from the %d without it", len(got), len(want))
	}
	if counter.searches > files/10 {
		t.Errorf("%d searches for %d files", counter.searches, files)
	}
}
