package delta

import (
	"github.com/spokefs/spokefs/internal/bufpool"
	"github.com/spokefs/spokefs/storage"
)

// MaxAssembly is the most bytes of bases that the hub holds for one fetch.
const MaxAssembly = 16 << 20

// Assembly collects the bytes of several bases from older chunks, which may come in any order. It must be freed.
type Assembly struct {
	bases  map[storage.Ref]*assembled // by the chunk that it is the base of
	uses   map[storage.Ref][]use      // by the older chunk
	needed []storage.Ref
}

type assembled struct {
	buf     *[]byte
	missing int // pieces
}

// use is the place of one piece.
type use struct {
	base *assembled
	at   uint32
	dst  []byte
}

// Add asks for the base of a chunk, unless the Assembly has one for it.
func (a *Assembly) Add(of storage.Ref, base Base) {
	if a.bases == nil {
		a.bases = map[storage.Ref]*assembled{}
		a.uses = map[storage.Ref][]use{}
	}
	if a.bases[of] != nil {
		return
	}
	b := &assembled{buf: bufpool.Get(int(of.Len))}
	a.bases[of] = b
	rest := *b.buf
	for _, piece := range base {
		dst := rest[:piece.Len]
		rest = rest[piece.Len:]
		if piece.Ref.IsZero() {
			clear(dst)
			continue
		}
		if a.uses[piece.Ref] == nil {
			a.needed = append(a.needed, piece.Ref)
		}
		a.uses[piece.Ref] = append(a.uses[piece.Ref], use{base: b, at: piece.At, dst: dst})
		b.missing++
	}
}

// Needed returns the older chunks, each once.
func (a *Assembly) Needed() []storage.Ref { return a.needed }

// Take copies what it needs of an older chunk.
func (a *Assembly) Take(ref storage.Ref, raw []byte) {
	for _, u := range a.uses[ref] {
		copy(u.dst, raw[u.at:])
		u.base.missing--
	}
	delete(a.uses, ref)
}

// Bytes returns the base of a chunk, or nil if a piece is missing. The caller may change the bytes.
func (a *Assembly) Bytes(of storage.Ref) []byte {
	b := a.bases[of]
	if b == nil || b.missing > 0 {
		return nil
	}
	return *b.buf
}

// Free ends the use of all bytes.
func (a *Assembly) Free() {
	for _, b := range a.bases {
		bufpool.Put(b.buf)
	}
	*a = Assembly{}
}
