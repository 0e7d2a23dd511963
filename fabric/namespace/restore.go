package namespace

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// Reborn begins a new history after a restore.
type Reborn struct{ History uint64 }

func (*Reborn) opcode() Opcode  { return opReborn }
func (o *Reborn) put(w *writer) { w.uint(o.History) }
func (o *Reborn) get(r *reader) { o.History = r.uint() }

// PromotedHistory returns the history that follows another when a standby takes over with a loss. Histories are odd, and
// otherwise random.
func PromotedHistory(history uint64) uint64 { return history + 2 }

// WasPromotedFrom reports whether only promotions lie between two histories. Outside snapshots, an inode number then means
// the same file in both or is gone. After restores it may not, since two of them can start from one backup.
func WasPromotedFrom(history, earlier uint64) bool {
	const most = 1024
	return history != earlier && history-earlier <= 2*most
}

// Confirm records that an operator has confirmed a restore.
type Confirm struct{}

func (*Confirm) opcode() Opcode { return opConfirm }
func (*Confirm) put(*writer)    {}
func (*Confirm) get(*reader)    {}

// Saved records when the oldest retained metadata backup was begun.
type Saved struct{ Oldest fabric.Time }

func (*Saved) opcode() Opcode  { return opSaved }
func (o *Saved) put(w *writer) { w.int(int64(o.Oldest)) }
func (o *Saved) get(r *reader) { o.Oldest = fabric.Time(r.int()) }

// skippedInos is how many inode numbers are skipped after a restore. Files created after the backup used some of them,
// and a number is never reused.
const skippedInos = 1 << 32

// beginHistory begins a new history after a restore. Sessions of the old one are refused, so nodes drop their cached
// metadata and their handles go stale.
func (m *machine) beginHistory(o *Reborn) OpResult {
	info, ok := GetInfo(m.v)
	if !ok || o.History == info.History || o.History == 0 {
		return OpResult{Code: fabric.Invalid}
	}
	info.History = o.History
	save(m.v, []byte{keyInfo}, func(w *writer) { w.info(&info) })
	for _, s := range collect(Sessions(m.v)) {
		m.endSession(s.ID, s.Epoch)
	}
	for _, c := range collect(Clients(m.v)) {
		m.removeClient(&c)
	}
	m.reclaim(fabric.RootIno)
	m.rewindLimits()
	m.c.nextIno += skippedInos
	sh, _ := load(m.v, []byte{keySnapshot}, (*reader).snapshotIndex)
	sh.restored = m.c.wall
	save(m.v, []byte{keySnapshot}, func(w *writer) { w.snapshotIndex(&sh) })
	return OpResult{}
}

func (m *machine) confirm(*Confirm) OpResult {
	sh, _ := load(m.v, []byte{keySnapshot}, (*reader).snapshotIndex)
	sh.restored = 0
	save(m.v, []byte{keySnapshot}, func(w *writer) { w.snapshotIndex(&sh) })
	return OpResult{}
}

// Restored returns when the namespace was restored from a backup, or 0 if it was not or an operator has confirmed the
// restore. Until then nothing may be deleted from the bucket.
func Restored(v kv.View) fabric.Time {
	sh, _ := load(v, []byte{keySnapshot}, (*reader).snapshotIndex)
	return sh.restored
}

func (m *machine) saved(o *Saved) OpResult {
	sh, _ := load(m.v, []byte{keySnapshot}, (*reader).snapshotIndex)
	sh.saved = o.Oldest
	save(m.v, []byte{keySnapshot}, func(w *writer) { w.snapshotIndex(&sh) })
	return OpResult{}
}

// OldestBackup returns when the oldest retained backup was begun, or 0 if there is none. Packs that were in use at that
// time must stay, because the backup references them.
func OldestBackup(v kv.View) fabric.Time {
	sh, _ := load(v, []byte{keySnapshot}, (*reader).snapshotIndex)
	return sh.saved
}
