package namespace

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/golden"
	"github.com/spokefs/spokefs/storage"
)

// withCatalogueRoot returns a namespace that has the snapshots 1 and 2, and an op that it would accept.
func withCatalogueRoot(t *testing.T) (importState, AddCatalogue) {
	s := newImportState(t)
	s.expect(fabric.OK, &TakeSnapshot{Name: "v1", Root: fabric.RootIno})
	s.expect(fabric.OK, &TakeSnapshot{Name: "v2", Root: fabric.RootIno})
	snapshot, _ := liveSnapshot(s.v, 1)
	root := storage.Ref{Sum: [32]byte{9}, Len: 60}
	data := storage.Ref{Sum: [32]byte{8}, Len: 1000}
	s.expect(fabric.OK, &PackBegin{Key: "pack"})
	s.expect(fabric.OK, &PackEnd{Key: "pack", Size: 2000, Entries: []PackEntry{
		{Ref: data, Kind: storage.Chunk, Form: storage.Raw, Off: 16, Len: 1000},
		{Ref: root, Kind: storage.Node, Form: storage.Raw, Off: 1016, Len: 60, Sum: 1000, Children: []storage.Ref{data}, For: Hub},
	}})
	return s, AddCatalogue{Dir: fabric.RootIno.In(1), Taken: snapshot.Taken, Session: Hub, Root: root, Size: 1000}
}

func TestAddCatalogue(t *testing.T) {
	s, op := withCatalogueRoot(t)
	for want, changes := range map[fabric.Code][]func(*AddCatalogue){
		fabric.NotExist: {
			func(o *AddCatalogue) { o.Taken++ },
			func(o *AddCatalogue) { o.Dir = o.Dir.Live() },
			func(o *AddCatalogue) { o.Dir = o.Dir.In(3) },
		},
		fabric.Invalid: {
			func(o *AddCatalogue) { o.Size++ },
			func(o *AddCatalogue) { o.Session = fabric.SessionID{1} },
			func(o *AddCatalogue) { o.Root = storage.Ref{} },
		},
	} {
		for _, change := range changes {
			bad := op
			change(&bad)
			s.expect(want, &bad)
		}
	}
	before, _ := GetInode(s.v, SnapshotHeader(1))
	s.expect(fabric.OK, &op)
	s.expect(fabric.Exist, &op)
	header, _ := GetInode(s.v, SnapshotHeader(1))
	if c, ok := CatalogueIn(&header, op.Dir); !ok || c.Root != op.Root || c.Size != op.Size || header.Iver <= before.Iver {
		t.Errorf("the header has %+v, and went from version %d to %d", c, before.Iver, header.Iver)
	}
	if _, ok := CatalogueIn(&header, op.Dir+1); ok {
		t.Error("another directory has a catalogue")
	}
	var text strings.Builder
	for k, p := range s.v.Scan([]byte{keyCatalogue}, []byte{keyCatalogue + 1}) {
		fmt.Fprintf(&text, "%x %x\n", k, p)
	}
	fmt.Fprintf(&text, "header %x\n", header.Content.Inline)
	golden.Format(t, "testdata/catalogues-v1.golden", []byte(text.String()))

	for range maxCatalogues - 1 {
		op.Dir++
		s.expect(fabric.OK, &op)
	}
	op.Dir++
	s.expect(fabric.TooBig, &op)
}

func TestOnlyItsSnapshotKeepsACatalogue(t *testing.T) {
	s, op := withCatalogueRoot(t)
	s.expect(fabric.OK, &op)
	s.expect(fabric.OK, &Unpin{Session: Hub, Refs: []storage.Ref{op.Root}})
	kept := func() bool {
		return slices.ContainsFunc(slices.Collect(Roots(s.v)), func(r Root) bool { return r.Ref == op.Root })
	}
	if !kept() || len(Check(s.v)) != 0 {
		t.Errorf("kept: %v; fsck: %v", kept(), Check(s.v))
	}
	damaged := s.v.Clone()
	damaged.Delete(blobKey(SumOf(op.Root)))
	damaged.Delete(snapshotKey(1))
	if found := Check(damaged); len(found) != 2 {
		t.Errorf("fsck without the root and the snapshot: %v", found)
	}
	s.expect(fabric.OK, &DropSnapshot{Name: "v1"})
	if _, ok := GetInode(s.v, SnapshotHeader(1)); ok || kept() || len(Check(s.v)) != 0 {
		t.Errorf("after the drop: header %v, kept %v; fsck: %v", ok, kept(), Check(s.v))
	}
}
