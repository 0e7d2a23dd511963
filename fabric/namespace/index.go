package namespace

import (
	"iter"

	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/storage"
)

// Sum is the first half of a digest, which is a blob's key in the index. The pack has the whole digest, and readers
// verify all of it.
type Sum [16]byte

// SumOf returns a blob's key in the index.
func SumOf(r storage.Ref) Sum { return Sum(r.Sum[:16]) }

func blobKey(s Sum) []byte { return append([]byte{keyBlob}, s[:]...) }

// stored is where a blob is.
type stored struct {
	pack uint64
	kind storage.Kind
	form storage.Form
	raw  uint32
	off  uint32
	len  uint32
	sum  uint64
}

// append encodes s. There may be 10⁹ of these records, so they have no version byte. A future format must start with a
// byte that is impossible in this one.
func (s *stored) append(dst []byte) []byte {
	w := writer{p: dst}
	w.u8(uint8(s.kind)<<4 | uint8(s.form))
	w.uint(s.pack)
	w.uint(uint64(s.raw))
	w.uint(uint64(s.off))
	if s.form != storage.Raw {
		w.uint(uint64(s.len))
	}
	if s.kind == storage.Node {
		w.uint(s.sum)
	}
	return w.p
}

func decodeStored(key, p []byte) (s stored) {
	r := reader{p: p}
	b := r.u8()
	s.kind, s.form = storage.Kind(b>>4), storage.Form(b&15)
	s.pack, s.raw, s.off = r.uint(), r.u32(), r.u32()
	s.len = s.raw
	if s.form != storage.Raw {
		s.len = r.u32()
	}
	if s.kind == storage.Node {
		s.sum = r.uint()
	}
	if r.bad || len(r.p) != 0 || s.kind != storage.Chunk && s.kind != storage.Node || s.form < storage.Raw || s.form > storage.Planes {
		damaged(key)
	}
	return s
}

// getStored reads the record of a blob; its length must be the ref's.
func getStored(v kv.View, ref storage.Ref) (s stored, ok bool) {
	key := blobKey(SumOf(ref))
	p, ok := v.Get(key)
	if !ok {
		return s, false
	}
	s = decodeStored(key, p)
	return s, s.raw == ref.Len
}

// preloadStored announces getStored for some blobs. Their keys are random, so in a large index each costs a read from the disk.
func preloadStored(v kv.View, refs []storage.Ref) {
	keys := make([][]byte, len(refs))
	for i, ref := range refs {
		keys[i] = blobKey(SumOf(ref))
	}
	v.Preload(keys)
}

// Location is where a blob is stored.
type Location struct {
	Key  string
	Size int64 // of the pack, in bytes
	Kind storage.Kind
	Form storage.Form
	Off  uint32
	Len  uint32
	Sum  uint64 // for a manifest node, the bytes of the file that it covers
	// Gone means that the blob counts as missing and must be uploaded again, although it may still be readable.
	Gone bool
}

// Locate reads where a blob is stored.
func Locate(v kv.View, ref storage.Ref) (Location, bool) { return locate(v, ref, &Pack{}) }

// LocateAll yields where each blob is stored, or the zero Location. It reads a pack's record once for neighbouring blobs.
func LocateAll(v kv.View, refs []storage.Ref) iter.Seq[Location] {
	return func(yield func(Location) bool) {
		var last Pack
		preloadStored(v, refs)
		for _, ref := range refs {
			if l, _ := locate(v, ref, &last); !yield(l) {
				return
			}
		}
	}
}

// locate reads the blob's pack into p, unless p is that pack already.
func locate(v kv.View, ref storage.Ref, p *Pack) (Location, bool) {
	s, ok := getStored(v, ref)
	if !ok {
		return Location{}, false
	}
	if p.Key == "" || p.Number != s.pack {
		if *p, ok = GetPack(v, s.pack); !ok {
			damaged(numberKey(s.pack))
		}
	}
	l := Location{Key: p.Key, Size: p.Size, Kind: s.kind, Form: s.form, Off: s.off, Len: s.len, Sum: s.sum, Gone: p.State >= PackBad}
	if s.kind == storage.Node && !l.Gone {
		l.Gone = isDoomed(v, SumOf(ref))
	}
	return l, true
}

// Indexed is a blob's record in the index.
type Indexed struct {
	Sum  Sum
	Kind storage.Kind
	Pack uint64 // its number
	Off  uint32
	Len  uint32 // of the stored bytes
}

// Index lists all blobs in the order of their sums.
func Index(v kv.View) iter.Seq[Indexed] {
	return func(yield func(Indexed) bool) {
		from := []byte{keyBlob}
		for k, p := range v.Scan(from, after(from)) {
			s := decodeStored(k, p)
			if !yield(Indexed{Sum: Sum(k[1:]), Kind: s.kind, Pack: s.pack, Off: s.off, Len: s.len}) {
				return
			}
		}
	}
}

// Root is a content root from which the collector marks.
type Root struct {
	Ref  storage.Ref
	Kind storage.Kind
	Ino  uint64 // the file that has it, or 0 for a pin or a catalogue
}

// Roots lists all content that must be kept: that of inodes with or without a name, of snapshots, catalogues and pins.
// Any new kind of reference must be added here, because the collector has no other source.
func Roots(v kv.View) iter.Seq[Root] {
	return func(yield func(Root) bool) {
		for root := range LiveRoots(v) {
			if !yield(root) {
				return
			}
		}
		for ino, root := range KeptRoots(v) {
			if !yield(Root{root, storage.Node, uint64(ino)}) {
				return
			}
		}
		for c := range catalogues(v, []byte{keyCatalogue}) {
			if !yield(Root{Ref: c.content.Root, Kind: storage.Node}) {
				return
			}
		}
	}
}

// LiveRoots is Roots without those of snapshots and their catalogues.
func LiveRoots(v kv.View) iter.Seq[Root] {
	return func(yield func(Root) bool) {
		from := []byte{keyInode}
		for k, p := range v.Scan(from, after(from)) {
			if ino, root := rootOf(k, p); !root.IsZero() && !yield(Root{root, storage.Node, uint64(ino)}) {
				return
			}
		}
		for _, r := range Pins(v) {
			if s, ok := getStored(v, r); ok && !yield(Root{Ref: r, Kind: s.kind}) {
				return
			}
		}
	}
}
