package namespace

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// lostInos is how many inode numbers are left out after a restore: what was made after the backup had
// some of them, and a number is never used again.
const lostInos = 1 << 32

// reborn begins a new history after a restore (A46): sessions of the old one are refused, what nodes
// know of it is asked for again, and their handles are stale.
func (m *machine) reborn(o *Reborn) OpResult {
	info, ok := GetInfo(m.v)
	if !ok || o.History == info.History || o.History == 0 {
		return OpResult{Code: fabric.Invalid}
	}
	info.History = o.History
	save(m.v, []byte{keyInfo}, func(w *writer) { w.info(&info) })
	for _, s := range collect(Sessions(m.v)) {
		m.endSession(s.ID, s.Epoch)
	}
	m.reclaim(fabric.RootIno)
	m.rewindLimits()
	m.c.nextIno += lostInos
	sh, _ := load(m.v, []byte{keySnapshot}, (*reader).shelf)
	sh.restored = m.c.wall
	save(m.v, []byte{keySnapshot}, func(w *writer) { w.shelf(&sh) })
	return OpResult{}
}

func (m *machine) confirm() OpResult {
	sh, _ := load(m.v, []byte{keySnapshot}, (*reader).shelf)
	sh.restored = 0
	save(m.v, []byte{keySnapshot}, func(w *writer) { w.shelf(&sh) })
	return OpResult{}
}

// Restored is when the namespace came out of a backup, 0 if it did not or an operator has confirmed that
// nothing is missing. Until then nothing may be removed from the bucket.
func Restored(v kv.View) fabric.Time {
	sh, _ := load(v, []byte{keySnapshot}, (*reader).shelf)
	return sh.restored
}

func (m *machine) saved(o *Saved) OpResult {
	sh, _ := load(m.v, []byte{keySnapshot}, (*reader).shelf)
	sh.saved = o.Oldest
	save(m.v, []byte{keySnapshot}, func(w *writer) { w.shelf(&sh) })
	return OpResult{}
}

// OldestBackup is when the oldest backup that is kept was begun, 0 without one. An object of the bucket
// that was in use at that time must stay: the backup names it.
func OldestBackup(v kv.View) fabric.Time {
	sh, _ := load(v, []byte{keySnapshot}, (*reader).shelf)
	return sh.saved
}
