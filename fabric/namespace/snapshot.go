package namespace

import (
	"encoding/binary"
	"iter"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// TakeSnapshot takes a snapshot of the directory Root. It fails with Exist if the name is in use.
type TakeSnapshot struct {
	Name string
	Root fabric.Ino
	Path string // of Root, for display
	Auto bool
}

func (*TakeSnapshot) opcode() Opcode { return opTakeSnapshot }

func (o *TakeSnapshot) put(w *writer) {
	w.str(o.Name)
	w.uint(uint64(o.Root))
	w.str(o.Path)
	w.bool(o.Auto)
}

func (o *TakeSnapshot) get(r *reader) {
	o.Name, o.Root, o.Path, o.Auto = r.str(), fabric.Ino(r.uint()), r.str(), r.bool()
}

// DropSnapshot removes a snapshot.
type DropSnapshot struct{ Name string }

func (*DropSnapshot) opcode() Opcode  { return opDropSnapshot }
func (o *DropSnapshot) put(w *writer) { w.str(o.Name) }
func (o *DropSnapshot) get(r *reader) { o.Name = r.str() }

// MaxSnapshots limits the snapshots of a namespace, because listing a SnapshotDir examines each.
const MaxSnapshots = 1024

// MaxSnapshotPath bounds Snapshot.Path, in bytes.
const MaxSnapshotPath = 4096

// Snapshot is an immutable view of a directory and its descendants at one moment.
type Snapshot struct {
	Name string
	// Number is the upper bits of its inodes' numbers. It is reused after 65,534 other snapshots.
	Number uint16
	Root   fabric.Ino // the directory; what is not below it is not shown
	Path   string     // its path when the snapshot was taken, for display
	Taken  fabric.Time
	Auto   bool // the schedule made it, and removes it

	seq  uint32 // grows with each snapshot
	next uint64 // inodes from here on were made later
	gone bool   // dropped; its records are being swept
}

// snapshotIndex says which snapshot receives the old values of changed records.
type snapshotIndex struct {
	seq     uint32 // of the newest snapshot ever
	changes uint64 // of the list of snapshots
	changed fabric.Time
	// layers are the newest live snapshot, and the later dropped ones that are not swept yet. A record with a copy in
	// one of them needs no new copy.
	layers []layer
	tiers  []Tier
	// restored is when the state was restored from a backup, until an operator confirms the restore. Meanwhile the
	// bucket may have packs that the state does not know.
	restored fabric.Time
	saved    fabric.Time // when the oldest retained backup was begun
}

type layer struct {
	seq  uint32
	next uint64
}

func (w *writer) snapshot(s *Snapshot) {
	w.str(s.Name)
	w.uint(uint64(s.Root))
	w.str(s.Path)
	w.int(int64(s.Taken))
	w.bool(s.Auto)
	w.uint(uint64(s.seq))
	w.uint(s.next)
	w.bool(s.gone)
}

func (r *reader) snapshot() Snapshot {
	return Snapshot{Name: r.str(), Root: fabric.Ino(r.uint()), Path: r.str(), Taken: fabric.Time(r.int()), Auto: r.bool(),
		seq: r.u32(), next: r.uint(), gone: r.bool()}
}

func (w *writer) snapshotIndex(s *snapshotIndex) {
	w.uint(uint64(s.seq))
	w.uint(s.changes)
	w.int(int64(s.changed))
	w.uint(uint64(len(s.layers)))
	for _, l := range s.layers {
		w.uint(uint64(l.seq))
		w.uint(l.next)
	}
	w.uint(uint64(len(s.tiers)))
	for _, t := range s.tiers {
		w.tier(t)
	}
	w.int(int64(s.restored))
	w.int(int64(s.saved))
}

func (w *writer) tier(t Tier) {
	w.int(int64(t.Every))
	w.uint(uint64(t.Keep))
}

func (r *reader) tiers() (out []Tier) {
	for range r.count(2) {
		out = append(out, Tier{time.Duration(r.int()), r.u32()})
	}
	return out
}

func (r *reader) snapshotIndex() (s snapshotIndex) {
	s.seq, s.changes, s.changed = r.u32(), r.uint(), fabric.Time(r.int())
	for range r.count(2) {
		s.layers = append(s.layers, layer{r.u32(), r.uint()})
	}
	s.tiers, s.restored, s.saved = r.tiers(), fabric.Time(r.int()), fabric.Time(r.int())
	return s
}

func snapshotKey(number uint16) []byte {
	return binary.BigEndian.AppendUint16([]byte{keySnapshot}, number)
}

// allSnapshots lists the live snapshots and those being swept, ordered by number.
func allSnapshots(v kv.View) iter.Seq[Snapshot] {
	return func(yield func(Snapshot) bool) {
		for k, p := range v.Scan(snapshotKey(0), []byte{keySnapshot + 1}) {
			number := binary.BigEndian.Uint16(k[1:])
			s, err := decode(p, "snapshot", (*reader).snapshot)
			if err != nil {
				damaged(k)
			}
			s.Number = number
			if !yield(s) {
				return
			}
		}
	}
}

// Snapshots lists the snapshots of a namespace.
func Snapshots(v kv.View) iter.Seq[Snapshot] {
	return func(yield func(Snapshot) bool) {
		for s := range allSnapshots(v) {
			if !s.gone && !yield(s) {
				return
			}
		}
	}
}

// HasSnapshots reports whether a namespace has any.
func HasSnapshots(v kv.View) bool {
	for range Snapshots(v) {
		return true
	}
	return false
}

// Unswept reports whether a dropped snapshot still has records, so that a SweepSnapshot is due.
func Unswept(v kv.View) bool {
	for s := range allSnapshots(v) {
		if s.gone {
			return true
		}
	}
	return false
}

// takeSnapshot takes constant time, because records are copied only when they change.
func (m *machine) takeSnapshot(o *TakeSnapshot) (res OpResult) {
	if res.Code = checkNew(o.Name); res.Code != fabric.OK {
		return res
	}
	if len(o.Path) > MaxSnapshotPath {
		res.Code = fabric.NameTooLong
		return res
	}
	if dir, ok := getNode(m.v, o.Root); !ok || dir.Type != fabric.TypeDir || dir.Nlink == 0 {
		res.Code = fabric.NotDir
		return res
	}
	used, count := map[uint16]bool{}, 0
	for s := range allSnapshots(m.v) {
		used[s.Number] = true
		if count++; s.Name == o.Name && !s.gone {
			res.Code = fabric.Exist
		}
	}
	if res.Code == fabric.OK && count >= MaxSnapshots {
		res.Code = fabric.TooBig
	}
	if res.Code != fabric.OK {
		return res
	}
	sh, _ := load(m.v, []byte{keySnapshot}, (*reader).snapshotIndex)
	s := Snapshot{Name: o.Name, Root: o.Root, Path: o.Path, Taken: m.c.wall, Auto: o.Auto, next: m.c.nextIno}
	for s.Number == 0 || used[s.Number] {
		sh.seq++
		s.Number = snapshotNumber(sh.seq)
	}
	s.seq = sh.seq
	save(m.v, snapshotKey(s.Number), func(w *writer) { w.snapshot(&s) })
	m.noteSnapshotChange(&sh)
	return res
}

func snapshotNumber(seq uint32) uint16 { return uint16((seq-1)%uint32(fabric.SnapshotNames-1)) + 1 }

// NextSnapshotNumbers returns the numbers that the next snapshot may get, depending on how far dropped ones are swept by then.
func NextSnapshotNumbers(v kv.View) (numbers []uint16) {
	index, _ := load(v, []byte{keySnapshot}, (*reader).snapshotIndex)
	for seq := index.seq + 1; ; seq++ {
		number := snapshotNumber(seq)
		s, used := load(v, snapshotKey(number), (*reader).snapshot)
		if !used {
			return append(numbers, number)
		}
		if s.gone {
			numbers = append(numbers, number)
		}
	}
}

// checkNew reports whether a snapshot may have that name.
func checkNew(name string) fabric.Code {
	if name == fabric.SnapshotDir {
		return fabric.Invalid
	}
	return fabric.CheckName(name)
}

// noteSnapshotChange records a change in the list of snapshots.
func (m *machine) noteSnapshotChange(sh *snapshotIndex) {
	sh.changes++
	sh.changed = max(m.c.wall, sh.changed+1)
	m.updateLayers(sh)
}

// updateLayers recomputes which snapshots receive the old values of changed records.
func (m *machine) updateLayers(sh *snapshotIndex) {
	sh.layers = nil
	var newest layer
	for s := range Snapshots(m.v) {
		if s.seq > newest.seq {
			newest = layer{s.seq, s.next}
		}
	}
	if newest.seq != 0 {
		sh.layers = []layer{newest}
		for s := range allSnapshots(m.v) {
			if s.gone && s.seq > newest.seq {
				sh.layers = append(sh.layers, layer{s.seq, s.next})
			}
		}
	}
	save(m.v, []byte{keySnapshot}, func(w *writer) { w.snapshotIndex(sh) })
	m.v = cowViewFor(m.raw, sh.layers)
}

// dropSnapshot makes a snapshot invisible. SweepSnapshot deletes its records gradually, unless it was the last
// snapshot, whose records go at once.
func (m *machine) dropSnapshot(o *DropSnapshot) OpResult {
	var it Snapshot
	others := false
	for s := range Snapshots(m.v) {
		if s.Name == o.Name {
			it = s
		} else {
			others = true
		}
	}
	if it.Number == 0 {
		return OpResult{Code: fabric.NotExist}
	}
	it.gone = true
	m.dropCatalogues(it.Number)
	save(m.v, snapshotKey(it.Number), func(w *writer) { w.snapshot(&it) })
	if !others {
		m.v.DeleteRange([]byte{keyKept}, []byte{keyKept + 1})
		m.v.DeleteRange([]byte{keyKeptBy}, []byte{keyKeptBy + 1})
		m.v.DeleteRange(snapshotKey(0), []byte{keySnapshot + 1})
		m.v.DeleteRange([]byte{keyAccess}, []byte{keyAccess + 1})
		m.v.DeleteRange([]byte{keyAccessOrder}, []byte{keyAccessOrder + 1})
	}
	sh, _ := load(m.v, []byte{keySnapshot}, (*reader).snapshotIndex)
	m.noteSnapshotChange(&sh)
	return OpResult{}
}
