package namespace

import (
	"encoding/binary"
	"iter"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/storage"
)

// SnapshotHeader returns the inode that stands for a snapshot as a whole. It is in no directory, exists as long as the
// snapshot does, and was born when that was taken. So R on it lets a node use the snapshot until it is removed. Its
// content lists the snapshot's catalogues.
func SnapshotHeader(number uint16) fabric.Ino { return fabric.Ino(0).In(number) }

// liveSnapshot reads a snapshot that has not been dropped.
func liveSnapshot(v kv.View, number uint16) (Snapshot, bool) {
	s, ok := load(v, snapshotKey(number), (*reader).snapshot)
	s.Number = number
	return s, ok && !s.gone
}

func snapshotHeader(v kv.View, number uint16) (Inode, bool) {
	s, ok := liveSnapshot(v, number)
	if !ok {
		return Inode{}, false
	}
	all := slices.Collect(catalogues(v, cataloguesKey(number)))
	list := encode(nil, func(w *writer) {
		w.uint(uint64(len(all)))
		for _, c := range all {
			w.uint(uint64(c.dir))
			w.catalogue(c.content)
		}
	})
	size := int64(len(list))
	return Inode{
		Attr: fabric.Attr{
			Ino: SnapshotHeader(number), Type: fabric.TypeFile, Nlink: 1, Size: size, Used: size, Btime: s.Taken,
			Iver: uint64(s.seq)<<8 | uint64(len(all)), // a snapshot only gains catalogues
		},
		Content: Content{Size: size, Used: size, Inline: list},
	}, true
}

// CatalogueIn returns the catalogue that a snapshot's header lists for a directory of that snapshot.
func CatalogueIn(header *Inode, dir fabric.Ino) (c Content, ok bool) {
	c, err := decode(header.Content.Inline, "snapshot's header", func(r *reader) (found Content) {
		for range r.count(2 + storage.RefLen) {
			if ino, content := fabric.Ino(r.uint()), r.catalogue(); ino == dir {
				found = content
			}
		}
		return found
	})
	return c, err == nil && !c.Root.IsZero()
}

// maxCatalogues limits the catalogues of a snapshot, because its header lists them all.
const maxCatalogues = 64

// AddCatalogue records the catalogue of a directory in a snapshot, which keeps its chunks until the snapshot is dropped.
// It fails with NotExist if the snapshot is gone, with Exist if the directory has a catalogue, and with TooBig if the
// snapshot has too many.
type AddCatalogue struct {
	Dir     fabric.Ino
	Taken   fabric.Time      // of the snapshot
	Session fabric.SessionID // which has pinned Root
	Root    storage.Ref
	Size    int64
}

func (*AddCatalogue) opcode() Opcode { return opAddCatalogue }

func (o *AddCatalogue) put(w *writer) {
	w.uint(uint64(o.Dir))
	w.int(int64(o.Taken))
	w.session(o.Session)
	w.ref(o.Root)
	w.int(o.Size)
}

func (o *AddCatalogue) get(r *reader) {
	o.Dir, o.Taken, o.Session, o.Root, o.Size = fabric.Ino(r.uint()), fabric.Time(r.int()), r.session(), r.ref(), r.int()
}

// Refusal returns the code with which the op would fail whatever its content, or OK.
func (o *AddCatalogue) Refusal(v kv.View) fabric.Code {
	number := o.Dir.Snapshot()
	switch s, ok := liveSnapshot(v, number); {
	case !ok || s.Taken != o.Taken:
		return fabric.NotExist
	case has(v, inoKey(keyCatalogue, o.Dir)):
		return fabric.Exist
	case len(slices.Collect(catalogues(v, cataloguesKey(number)))) >= maxCatalogues:
		return fabric.TooBig
	}
	return fabric.OK
}

func (m *machine) addCatalogue(o *AddCatalogue) OpResult {
	if code := o.Refusal(m.v); code != fabric.OK {
		return OpResult{Code: code}
	}
	content := Content{Size: o.Size, Used: o.Size, Root: o.Root}
	if !Pinned(m.v, o.Session, o.Root) || m.checkContent(&content) != fabric.OK {
		return OpResult{Code: fabric.Invalid}
	}
	save(m.v, inoKey(keyCatalogue, o.Dir), func(w *writer) { w.catalogue(content) })
	return OpResult{}
}

func (m *machine) dropCatalogues(number uint16) {
	for _, c := range slices.Collect(catalogues(m.v, cataloguesKey(number))) {
		m.v.Delete(inoKey(keyCatalogue, c.dir))
	}
}

// catalogue is the record of one catalogue.
type catalogue struct {
	dir     fabric.Ino
	content Content
}

func (w *writer) catalogue(c Content) {
	w.ref(c.Root)
	w.int(c.Size)
}

func (r *reader) catalogue() Content {
	root, size := r.ref(), r.int()
	return Content{Size: size, Used: size, Root: root}
}

// cataloguesKey returns the prefix of the keys of a snapshot's catalogues.
func cataloguesKey(number uint16) []byte {
	return binary.BigEndian.AppendUint16([]byte{keyCatalogue}, number)
}

// catalogues lists the catalogues whose keys have a prefix.
func catalogues(v kv.View, prefix []byte) iter.Seq[catalogue] {
	return func(yield func(catalogue) bool) {
		for k, p := range v.Scan(prefix, after(prefix)) {
			content, err := decode(p, "catalogue", (*reader).catalogue)
			if err != nil {
				damaged(k)
			}
			if !yield(catalogue{fabric.Ino(number(k[1:])), content}) {
				return
			}
		}
	}
}

// catalogues checks that each catalogue belongs to a snapshot and is stored.
func (c *checker) catalogues() {
	for x := range catalogues(c.v, []byte{keyCatalogue}) {
		if _, ok := liveSnapshot(c.v, x.dir.Snapshot()); !ok {
			c.report(x.dir.Live(), "has a catalogue in snapshot %d, which does not exist", x.dir.Snapshot())
		}
		if l, ok := Locate(c.v, x.content.Root); !ok || l.Sum != uint64(x.content.Size) {
			c.report(x.dir.Live(), "root %v of its catalogue in snapshot %d is not stored", x.content.Root, x.dir.Snapshot())
		}
	}
}
