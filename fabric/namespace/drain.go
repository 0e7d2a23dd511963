package namespace

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/storage"
)

// Drain replaces inline data with a root that has the same bytes and is pinned by Hub.
type Drain struct{ Files []Drained }

func (*Drain) opcode() Opcode { return opDrain }

func (o *Drain) put(w *writer) {
	w.uint(uint64(len(o.Files)))
	for _, f := range o.Files {
		w.uint(uint64(f.Ino))
		w.uint(f.Iver)
		w.ref(f.Root)
	}
}

func (o *Drain) get(r *reader) {
	for range r.count(2 + storage.RefLen) {
		o.Files = append(o.Files, Drained{Ino: fabric.Ino(r.uint()), Iver: r.uint(), Root: r.ref()})
	}
}

// Drained is a file whose content has moved into packs.
type Drained struct {
	Ino  fabric.Ino
	Iver uint64 // the version that the file must still have
	Root storage.Ref
}

// A file does not name its directory, so ordering files by directory means reading entries. Drainable reads at most
// minEntries and entriesPerFile for each file.
const (
	minEntries     = 1 << 16
	entriesPerFile = 16
)

// Drainable lists up to limit files that have at least least bytes of inline data and have not changed since a time. They
// are ordered by directory and name as far as that is cheap, and the rest in the order of their creation. It skips damaged
// records.
func Drainable(v kv.View, least int, before fabric.Time, limit int) (inos []fabric.Ino) {
	due := map[fabric.Ino]bool{}
	clock := GetClock(v)
	for k, p := range v.Scan([]byte{keyInline}, []byte{keyInline + 1}) {
		if len(due) == limit {
			break
		}
		if len(p) < least {
			continue
		}
		a, ok := GetAttr(v, fabric.Ino(number(k[1:])))
		if ok && a.Size == int64(len(p)) && a.Nlink > 0 && clock.past(a.Ctime) <= before {
			due[a.Ino] = true
		}
	}
	entries := minEntries + entriesPerFile*len(due)
	for _, p := range v.Scan([]byte{keyDentry}, []byte{keyDentry + 1}) {
		if entries--; len(due) == 0 || entries < 0 {
			break
		}
		if len(p) != 16 {
			continue
		}
		if ino := fabric.Ino(number(p)); due[ino] {
			delete(due, ino)
			inos = append(inos, ino)
		}
	}
	return append(inos, slices.Sorted(maps.Keys(due))...)
}

// drain replaces the inline data of files with a root that has the same bytes, without changing versions or times. It
// skips files that have changed, and roots that the hub has not pinned.
func (m *machine) drain(o *Drain) OpResult {
	for _, f := range o.Files {
		n, ok := getNode(m.v, f.Ino)
		if !ok || n.Type != fabric.TypeFile || n.Iver != f.Iver || n.Content.Inline == nil || !Pinned(m.v, Hub, f.Root) {
			continue
		}
		if n.Content = (Content{Size: n.Size, Used: n.Used, Root: f.Root}); m.checkContent(&n.Content) != fabric.OK {
			continue
		}
		// Snapshots that share the live inode follow it and need no copy of the bytes. One that has an older inode may
		// still share the inline record.
		v, key := m.raw, inoKey(keyInode, n.Ino)
		for range m.v.Scan(keptKey(key, 0), keptKey(key, ^uint32(0))) {
			v = m.v
			break
		}
		v.Delete(inoKey(keyInline, n.Ino))
		save(v, key, func(w *writer) { w.node(n) })
	}
	for _, f := range o.Files { // separately, because several files may share a root
		m.v.Delete(pinKey(Hub, f.Root))
	}
	return OpResult{}
}

// HubPins lists the blobs that the Hub has pinned.
func HubPins(v kv.View) (refs []storage.Ref) {
	from := sessionKey(keyPin, Hub)
	for k, p := range v.Scan(from, after(from)) {
		refs = append(refs, storage.Ref{Sum: [32]byte(k[len(from):]), Len: binary.BigEndian.Uint32(p)})
	}
	return refs
}
