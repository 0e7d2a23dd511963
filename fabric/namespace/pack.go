package namespace

import (
	"encoding/binary"
	"iter"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/internal/invariant"
	"github.com/spokefs/spokefs/storage"
)

// PackBegin registers a key before its PUT.
type PackBegin struct {
	Key string
}

func (*PackBegin) opcode() Opcode  { return opPackBegin }
func (o *PackBegin) put(w *writer) { w.str(o.Key) }
func (o *PackBegin) get(r *reader) { o.Key = r.str() }

// PackEnd indexes a finished pack's blobs, children first, and pins them for the sessions that uploaded them. An
// existing location stays unless its pack is worn, bad or condemned. An entry is skipped if it references a blob
// that is neither indexed nor earlier in Entries.
//
// Nobody has verified a pack that a spoke wrote itself. It fails with Precondition if it would replace a blob that is in use.
type PackEnd struct {
	Key     string
	Size    int64
	Entries []PackEntry
}

func (*PackEnd) opcode() Opcode { return opPackEnd }

func (o *PackEnd) put(w *writer) {
	w.str(o.Key)
	w.int(o.Size)
	w.uint(uint64(len(o.Entries)))
	for i := range o.Entries {
		e := &o.Entries[i]
		w.ref(e.Ref)
		w.u8(uint8(e.Kind))
		w.u8(uint8(e.Form))
		w.uint(uint64(e.Off))
		w.uint(uint64(e.Len))
		w.uint(e.Sum)
		w.refs(e.Children)
		w.session(e.For)
	}
}

func (o *PackEnd) get(r *reader) {
	o.Key, o.Size = r.str(), r.int()
	for range r.count(58) {
		o.Entries = append(o.Entries, PackEntry{
			Ref: r.ref(), Kind: storage.Kind(r.u8()), Form: storage.Form(r.u8()),
			Off: r.u32(), Len: r.u32(), Sum: r.uint(), Children: r.refs(), For: r.session(),
		})
	}
}

// PackEntry is one blob in a pack.
type PackEntry struct {
	Ref      storage.Ref
	Kind     storage.Kind
	Form     storage.Form
	Off      uint32           // of the stored bytes in the object
	Len      uint32           // of the stored bytes
	Sum      uint64           // for a manifest node, the bytes of the file that it covers
	Children []storage.Ref    // for a manifest node
	For      fabric.SessionID // who uploaded it
}

func (e *PackEntry) isValid(packSize int64) bool {
	isKnownKind := e.Kind == storage.Chunk || e.Kind == storage.Node
	isValidRawLen := e.Ref.Len != 0 && e.Ref.Len <= storage.MaxRaw
	liesInPack := e.Len != 0 && int64(e.Off)+int64(e.Len) <= packSize
	return isKnownKind && isValidRawLen && liesInPack
}

// Pin protects blobs for a session that is told that they are present. It returns Raced if one is missing.
type Pin struct {
	Session fabric.SessionID
	Epoch   uint64
	Refs    []storage.Ref
}

func (*Pin) opcode() Opcode { return opPin }

func (o *Pin) put(w *writer) {
	w.session(o.Session)
	w.uint(o.Epoch)
	w.refs(o.Refs)
}

func (o *Pin) get(r *reader) { o.Session, o.Epoch, o.Refs = r.session(), r.uint(), r.refs() }

// Unpin removes pins.
type Unpin struct {
	Session fabric.SessionID
	Refs    []storage.Ref
}

func (*Unpin) opcode() Opcode  { return opUnpin }
func (o *Unpin) put(w *writer) { w.session(o.Session); w.refs(o.Refs) }
func (o *Unpin) get(r *reader) { o.Session, o.Refs = r.session(), r.refs() }

// PackState is a pack's place in its life cycle.
type PackState uint8

// The states of a pack. From PackWorn on, a new copy of a blob replaces its location.
const (
	PackOpen      PackState = iota // registered before its PUT, not finished
	PackWhole                      // in use
	PackWorn                       // in use while its live blobs are copied to another pack
	PackBad                        // missing or damaged in the bucket; its blobs are requested again
	PackCondemned                  // unreferenced; its blobs count as missing but are still readable
	PackDeleting                   // deletion is logged and cannot be undone
)

// Pack is the log's record of an object in the bucket.
type Pack struct {
	Number  uint64
	Key     string
	State   PackState
	Size    int64       // bytes of the object; 0 if it is not finished
	Gen     uint64      // the latest collection when it was finished
	Touched uint64      // the last collection during which one of its blobs was pinned or referenced
	Since   fabric.Time // when it was registered or condemned, in log time
}

func (w *writer) pack(p *Pack) {
	w.str(p.Key)
	w.u8(uint8(p.State))
	w.int(p.Size)
	w.uint(p.Gen)
	w.uint(p.Touched)
	w.int(int64(p.Since))
}

func (r *reader) pack() Pack {
	return Pack{Key: r.str(), State: PackState(r.u8()), Size: r.int(), Gen: r.uint(), Touched: r.uint(), Since: fabric.Time(r.int())}
}

// GetPack reads a pack by its number.
func GetPack(v kv.View, number uint64) (Pack, bool) {
	p, ok := load(v, numberKey(number), (*reader).pack)
	p.Number = number
	return p, ok
}

// FindPack reads a pack by its key.
func FindPack(v kv.View, key string) (Pack, bool) {
	number, ok := load(v, packKey(key), (*reader).uint)
	if !ok {
		return Pack{}, false
	}
	p, ok := GetPack(v, number)
	p.Since = GetClock(v).past(p.Since)
	return p, ok
}

// Packs lists all packs by their numbers, which grow.
func Packs(v kv.View) iter.Seq[Pack] { return PacksFrom(v, 0) }

// PacksFrom lists the packs from a number on.
func PacksFrom(v kv.View, number uint64) iter.Seq[Pack] {
	return func(yield func(Pack) bool) {
		clock := GetClock(v)
		for k, value := range v.Scan(numberKey(number), after([]byte{keyNumber})) {
			r := reader{p: value[1:]}
			p := r.pack()
			if r.bad || value[0] != formatVersion {
				damaged(k)
			}
			p.Number = binary.BigEndian.Uint64(k[1:])
			p.Since = clock.past(p.Since)
			if !yield(p) {
				return
			}
		}
	}
}

func (m *machine) putPack(p *Pack) {
	if invariant.Enabled {
		m.assertPackChange(p)
	}
	save(m.v, numberKey(p.Number), func(w *writer) { w.pack(p) })
}

func (m *machine) packBegin(o *PackBegin) OpResult {
	if o.Key == "" || len(o.Key) > storage.MaxKeyLen {
		return OpResult{Code: fabric.Invalid}
	}
	if _, ok := m.v.Get(packKey(o.Key)); ok {
		return OpResult{Code: fabric.Exist}
	}
	m.c.nextPack++
	save(m.v, packKey(o.Key), func(w *writer) { w.uint(m.c.nextPack) })
	m.putPack(&Pack{Number: m.c.nextPack, Key: o.Key, Since: m.c.wall})
	return OpResult{}
}

// packEnd indexes and pins a pack's entries, children first. It skips an entry with a missing child, and so all its
// ancestors. The uploader finds out when it asks for them.
func (m *machine) packEnd(o *PackEnd) OpResult {
	p, ok := FindPack(m.v, o.Key)
	if !ok || p.State >= PackCondemned {
		return OpResult{Code: fabric.NotExist}
	}
	if p.State != PackOpen { // the proposal was applied twice
		return OpResult{}
	}
	named := make([]storage.Ref, 0, len(o.Entries))
	for i := range o.Entries {
		e := &o.Entries[i]
		named = append(append(named, e.Children...), e.Ref)
		if !e.isValid(o.Size) {
			return OpResult{Code: fabric.Invalid}
		}
	}
	preloadStored(m.v, named)
	x := m.references()
	if storage.SpokeOfPack(o.Key) != "" && slices.ContainsFunc(named, x.awaitsCopy) {
		return OpResult{Code: fabric.Precondition}
	}
	p.State, p.Size, p.Gen = PackWhole, o.Size, x.c.Gen
	m.putPack(&p)
	live := false // the entry's session still exists; it is looked up again only when it differs from the last
	for i := range o.Entries {
		e := &o.Entries[i]
		if i == 0 || e.For != o.Entries[i-1].For {
			_, live = GetSession(m.v, e.For)
		}
		x.index(&p, e, live || e.For == Hub)
	}
	x.done()
	return OpResult{}
}

// index indexes one entry of a finished pack. An existing location stays unless it is replaceable.
func (x *references) index(p *Pack, e *PackEntry, pin bool) {
	for _, c := range e.Children {
		if !x.namable(c) {
			return
		}
	}
	for _, c := range e.Children {
		x.touch(c)
	}
	if x.replaceable(e.Ref) {
		s := stored{pack: p.Number, kind: e.Kind, form: e.Form, raw: e.Ref.Len, off: e.Off, len: e.Len, sum: e.Sum}
		x.m.v.Set(blobKey(SumOf(e.Ref)), s.append(nil))
		if e.Kind == storage.Node { // only manifest nodes are listed as garbage
			x.spare(SumOf(e.Ref))
		}
	} else {
		x.touch(e.Ref)
	}
	if pin {
		x.m.v.Set(pinKey(e.For, e.Ref), binary.BigEndian.AppendUint32(nil, e.Ref.Len))
		for _, c := range e.Children { // the node's pin covers them
			x.m.v.Delete(pinKey(e.For, c))
		}
	}
}

// pin pins blobs for a session. If one has disappeared, it pins the rest and returns Raced.
func (m *machine) pin(o *Pin) (res OpResult) {
	s, ok := GetSession(m.v, o.Session)
	if !ok || s.Epoch != o.Epoch {
		return OpResult{Code: fabric.Fenced}
	}
	preloadStored(m.v, o.Refs)
	x := m.references()
	for _, r := range o.Refs {
		if l, ok := Locate(m.v, r); !ok || l.Gone {
			res = OpResult{Code: fabric.Unavailable, Raced: true}
			continue
		}
		x.touch(r)
		m.v.Set(pinKey(o.Session, r), binary.BigEndian.AppendUint32(nil, r.Len))
	}
	x.done()
	return res
}

func (m *machine) unpinRefs(o *Unpin) OpResult {
	for _, r := range o.Refs {
		m.v.Delete(pinKey(o.Session, r))
	}
	return OpResult{}
}
