package namespace

import (
	"encoding/binary"
	"iter"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/storage"
)

// Snapshots are copy-on-write. Before a tree record first changes after a snapshot, its value (or its absence) is
// copied to a record of that snapshot; see docs/internals/formats/records.md. A snapshot's value of a record is the oldest copy
// made for it or a later snapshot, or else the live value.

// SweepSnapshot deletes at most Max records of a dropped snapshot. It returns NotExist when none are left.
type SweepSnapshot struct{ Max uint32 }

func (*SweepSnapshot) opcode() Opcode  { return opSweepSnapshot }
func (o *SweepSnapshot) put(w *writer) { w.uint(uint64(o.Max)) }
func (o *SweepSnapshot) get(r *reader) { o.Max = r.u32() }

// ofTree reports whether snapshots preserve records of this kind.
func ofTree(kind byte) bool {
	switch kind {
	case keyInode, keyDentry, keyCookie, keyInline, keyXattrs:
		return true
	}
	return false
}

// keptKey returns the key of a snapshot's copy of a record. Names contain no NUL, so the copies of one record are
// adjacent and sort in the order of the records.
func keptKey(key []byte, seq uint32) []byte {
	k := append(append([]byte{keyKept}, key...), 0)
	return binary.BigEndian.AppendUint32(k, seq)
}

// keptTail is what keptKey adds after the record's key.
const keptTail = 5

// splitKept is the reverse of keptKey.
func splitKept(k []byte) (key []byte, seq uint32) {
	n := len(k) - keptTail
	return k[1:n], binary.BigEndian.Uint32(k[n+1:])
}

// keptByKey lists the records that one snapshot keeps.
func keptByKey(seq uint32, key []byte) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{keyKeptBy}, seq), key...)
}

// cowView is the view that commands write through while there are snapshots.
type cowView struct {
	kv.View
	layers []layer
}

func cowViewFor(v kv.View, layers []layer) kv.View {
	if len(layers) == 0 {
		return v
	}
	return &cowView{View: v, layers: layers}
}

// Set implements kv.View.
func (k *cowView) Set(key, value []byte) {
	k.preserve(key)
	k.View.Set(key, value)
}

// Delete implements kv.View.
func (k *cowView) Delete(key []byte) {
	k.preserve(key)
	k.View.Delete(key)
}

// DeleteRange implements kv.View. Commands delete no ranges of the tree.
func (k *cowView) DeleteRange(from, to []byte) {
	if ofTree(from[0]) {
		panic("namespace: range delete of tree records")
	}
	k.View.DeleteRange(from, to)
}

// preserve copies a tree record, unless it has already been copied since the newest snapshot.
func (k *cowView) preserve(key []byte) {
	if !ofTree(key[0]) || binary.BigEndian.Uint64(key[1:]) >= k.layers[0].next {
		return
	}
	for _, l := range k.layers {
		if _, ok := k.Get(keptKey(key, l.seq)); ok {
			return
		}
	}
	old, ok := k.Get(key)
	k.put(k.layers[0].seq, key, keptValue(old, ok))
}

func (k *cowView) put(seq uint32, key, value []byte) { putKept(k.View, seq, key, value) }

func putKept(v kv.View, seq uint32, key, value []byte) {
	v.Set(keptKey(key, seq), value)
	v.Set(keptByKey(seq, key), nil)
}

// keptValue is empty if there was no record.
func keptValue(old []byte, ok bool) []byte {
	if !ok {
		return nil
	}
	return append([]byte{1}, old...)
}

// sweepSnapshot deletes some of a dropped snapshot's records, and passes on those that an older snapshot needs. It
// returns OK if there may be more, and NotExist if there is nothing to sweep.
func (m *machine) sweepSnapshot(o *SweepSnapshot) OpResult {
	var it, heir Snapshot
	for s := range allSnapshots(m.v) {
		if s.gone && s.seq > it.seq {
			it = s
		}
	}
	if it.Number == 0 {
		return OpResult{Code: fabric.NotExist}
	}
	for s := range Snapshots(m.v) {
		if s.seq < it.seq && s.seq > heir.seq {
			heir = s
		}
	}
	from := keptByKey(it.seq, nil)
	var keys [][]byte
	for k := range m.v.Scan(from, after(from)) {
		if keys = append(keys, slices.Clone(k[len(from):])); len(keys) >= int(o.Max) {
			break
		}
	}
	for _, key := range keys {
		if m.inherits(&heir, key, it.seq) {
			value, _ := m.v.Get(keptKey(key, it.seq))
			putKept(m.v, heir.seq, key, value)
		}
		m.v.Delete(keptKey(key, it.seq))
		m.v.Delete(keptByKey(it.seq, key))
		if key[0] == keyInode {
			m.dropUnusedAccess(fabric.Ino(number(key[1:])))
		}
	}
	if len(keys) < int(o.Max) {
		m.v.Delete(snapshotKey(it.Number))
		sh, _ := load(m.v, []byte{keySnapshot}, (*reader).snapshotIndex)
		m.updateLayers(&sh)
	}
	return OpResult{}
}

// inherits reports whether a snapshot depends on the copy of a record that belongs to the later snapshot seq.
func (m *machine) inherits(heir *Snapshot, key []byte, seq uint32) bool {
	if heir.Number == 0 || binary.BigEndian.Uint64(key[1:]) >= heir.next {
		return false
	}
	for range m.v.Scan(keptKey(key, heir.seq), keptKey(key, seq)) {
		return false
	}
	return true
}

// KeptRoots lists the content roots that snapshots preserve, with their inodes, possibly more than once. v must not be
// a WithPast view.
func KeptRoots(v kv.View) iter.Seq2[fabric.Ino, storage.Ref] {
	return func(yield func(fabric.Ino, storage.Ref) bool) {
		from := []byte{keyKept, keyInode}
		for k, p := range v.Scan(from, after(from)) {
			if len(p) == 0 {
				continue
			}
			key, _ := splitKept(k)
			if ino, root := rootOf(key, p[1:]); !root.IsZero() && !yield(ino, root) {
				return
			}
		}
	}
}

// rootOf returns the root that an inode's record has in packs; zero if there is none.
func rootOf(key, record []byte) (fabric.Ino, storage.Ref) {
	n, err := decode(record, "inode's record", (*reader).node)
	if err != nil {
		damaged(key)
	}
	if n.Content.Root.External() {
		n.Content.Root = storage.Ref{}
	}
	return fabric.Ino(binary.BigEndian.Uint64(key[1:])), n.Content.Root
}
