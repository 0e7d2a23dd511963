package namespace

import (
	"encoding/binary"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// SaveQuotas records the present limits of directories for a snapshot, since a quota goes with its directory. It also
// deletes the records of snapshots that are gone.
type SaveQuotas struct{ Snapshot string }

func (*SaveQuotas) opcode() Opcode  { return opSaveQuotas }
func (o *SaveQuotas) put(w *writer) { w.str(o.Snapshot) }
func (o *SaveQuotas) get(r *reader) { o.Snapshot = r.str() }

func savedQuotasKey(seq uint32) []byte {
	return binary.BigEndian.AppendUint32([]byte{keySavedQuotas}, seq)
}

// QuotasToSave reports whether a SaveQuotas would change anything.
func QuotasToSave(v kv.View) bool {
	for range v.Scan([]byte{keySavedQuotas}, []byte{keySavedQuotas + 1}) {
		return true
	}
	return len(directoryQuotas(v)) > 0
}

// directoryQuotas leaves out the root's quota, which no removal can take away.
func directoryQuotas(v kv.View) []Quota {
	return slices.DeleteFunc(slices.Collect(Quotas(v)), func(q Quota) bool { return q.Gone || q.Tree == fabric.RootIno })
}

func (m *machine) saveQuotas(o *SaveQuotas) OpResult {
	var seq uint32
	live := map[string]bool{}
	for s := range Snapshots(m.v) {
		live[string(savedQuotasKey(s.seq))] = true
		if s.Name == o.Snapshot {
			seq = s.seq
		}
	}
	if seq == 0 {
		return OpResult{Code: fabric.NotExist}
	}
	var unused [][]byte
	for k := range m.v.Scan([]byte{keySavedQuotas}, []byte{keySavedQuotas + 1}) {
		if !live[string(k)] {
			unused = append(unused, slices.Clone(k))
		}
	}
	for _, k := range unused {
		m.v.Delete(k)
	}
	if all := directoryQuotas(m.v); len(all) > 0 {
		save(m.v, savedQuotasKey(seq), func(w *writer) { w.savedQuotas(all) })
	}
	return OpResult{}
}

func (w *writer) savedQuotas(all []Quota) {
	w.uint(uint64(len(all)))
	for _, q := range all {
		w.uint(uint64(q.Tree))
		w.int(q.Bytes)
		w.int(q.Inodes)
	}
}

func (r *reader) savedQuotas() (all []Quota) {
	for range r.count(3) {
		all = append(all, Quota{Tree: fabric.Ino(r.uint()), Bytes: r.int(), Inodes: r.int()})
	}
	return all
}

// SavedQuota returns the limits that a directory of a snapshot had, if they were saved.
func SavedQuota(v kv.View, dir fabric.Ino) (_ Quota, ok bool) {
	s, ok := liveSnapshot(v, dir.Snapshot())
	if !ok {
		return Quota{}, false
	}
	all, _ := load(v, savedQuotasKey(s.seq), (*reader).savedQuotas)
	at := slices.IndexFunc(all, func(q Quota) bool { return q.Tree == dir.Live() })
	if at < 0 {
		return Quota{}, false
	}
	return all[at], true
}
