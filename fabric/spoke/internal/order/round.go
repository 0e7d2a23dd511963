package order

import (
	"encoding/binary"
	"hash/fnv"
	"slices"

	"github.com/spokefs/spokefs/fabric"
)

// This file serves the writers whose changes do not wait for uploads, because the hub can undo them. A writer's round is
// the closed files that were pending when the round began. They are uploaded even if the writer removes them meanwhile.

// ID returns the number of the writer's queue, and of its undo log at the hub. It is never 0, and is the same in every process.
func (w Writer) ID() uint64 {
	h := fnv.New32a()
	h.Write(binary.BigEndian.AppendUint32(append([]byte(w.Portal), byte(w.Commit)), w.UID))
	return uint64(h.Sum32()) + 1
}

// Change counts a change that the hub may have to undo. If the writer's last round is over, it begins the next.
func (t *Tracker) Change(who Writer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	w := t.writer(who)
	w.undoable = true
	w.changes++
	if len(w.round) > 0 {
		return
	}
	w.changes = 0
	for ino, v := range w.pending {
		if _, ok := w.unfollowed[ino]; !ok {
			w.round[ino] = v
		}
	}
}

// Undoable returns the writers that have made a change which the hub could undo.
func (t *Tracker) Undoable() (writers []Writer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for who, w := range t.writers {
		if w.undoable {
			writers = append(writers, who)
		}
	}
	return writers
}

// Round returns what is left of a writer's round.
func (t *Tracker) Round(who Writer) []Version {
	t.mu.Lock()
	defer t.mu.Unlock()
	return sorted(t.writer(who).round, 0)
}

// Keeps reports whether a file must be uploaded even if it is removed.
func (t *Tracker) Keeps(ino fabric.Ino) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for w := range t.busy {
		if _, ok := w.round[ino]; ok {
			return true
		}
	}
	return false
}

// Postpones reports whether the upload of a file should leave the link to a round. Its writer removes files before their
// upload ends, and will probably remove this one too.
func (t *Tracker) Postpones(ino fabric.Ino) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	postpones := false
	for w := range t.busy {
		if _, ok := w.round[ino]; ok {
			return false
		}
		_, pending := w.pending[ino]
		postpones = postpones || pending && w.outrun
	}
	return postpones
}

// IsOutrun reports whether a writer removes files before their upload ends. Its round should then not wait for other files.
func (t *Tracker) IsOutrun() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for w := range t.busy {
		if w.outrun {
			return true
		}
	}
	return false
}

func (t *Tracker) leaveRound(w *writer, ino fabric.Ino) {
	delete(w.round, ino)
	w.outrun = w.outrun && len(w.round) > 0
	t.released = append(t.released, ino)
}

// ReleaseLater makes the next TakeReleased return a removed file that cannot be freed yet.
func (t *Tracker) ReleaseLater(ino fabric.Ino) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.released = append(t.released, ino)
}

// TakeReleased returns the files that have left a round, or were passed to ReleaseLater, since the last call.
func (t *Tracker) TakeReleased() []fabric.Ino {
	t.mu.Lock()
	defer t.mu.Unlock()
	released := t.released
	t.released = nil
	slices.Sort(released)
	return slices.Compact(released)
}
