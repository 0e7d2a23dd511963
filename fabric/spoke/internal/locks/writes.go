package locks

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/locktable"
)

// A node cannot tell which files a lock stands for. So every change that the holder of an exclusive lock may have made counts
// as made under that lock. Such a change reaches the hub before the unlock, and never in a later session.

// publishLockedWrites must be called before an owner gives up l's range of a file. If it has that exclusively, the call
// returns once the writes that the lock covers are published or parked, and the hub has the ops that it covers.
//
// It passes over a large upload that was under way before the lock, which is most likely another program's. That stays
// under W, and is parked if the session is lost.
func (lm *Manager) publishLockedWrites(t *locktable.Table, o *locktable.Owner, ino fabric.Ino, l fabric.Lock) error {
	cover, ok := o.Guards(l)
	if !ok {
		return nil
	}
	refused, err := lm.flushForLock(t, func(f *dirty.File) bool {
		return f.Ino == ino || f.WrittenUnderLock(cover.Since, cover.Includes)
	})
	if refused { // the session may have ended before its lease, which only the hub can tell the holder
		lm.cached.recall(ino, l.Kind)
	}
	if err != nil {
		return err
	}
	return lm.Meta.AwaitOpsUnderLocks(lm.Ctx, cover)
}

// parkLostWrites returns once no unpublished change has outlived its lock, so that a new holder at this node does not
// read what is about to be parked. Only a session's first lock has to look.
func (lm *Manager) parkLostWrites(t *locktable.Table) error {
	if lm.checked.Load() == t {
		return nil
	}
	ss, err := lm.Meta.ReadySession(lm.Ctx, false)
	if err == nil {
		_, err = lm.flushForLock(t, func(f *dirty.File) bool { return f.OutlivedLock(ss.Tag()) })
	}
	if err == nil {
		lm.checked.Store(t)
	}
	return err
}

// flushForLock publishes or parks the dirty files that wanted selects. It returns Fenced if the session of t is lost. refused
// means that a file was not published.
func (lm *Manager) flushForLock(t *locktable.Table, wanted func(*dirty.File) bool) (refused bool, err error) {
	files := slices.DeleteFunc(lm.Meta.DirtyFiles(), func(f *dirty.File) bool { return !wanted(f) })
	slices.SortFunc(files, func(a, b *dirty.File) int { return cmp.Compare(a.Ino, b.Ino) })
	for _, f := range files {
		f.Hurry()
	}
	if len(files) > 1 {
		lm.Files.Wake() // the background works on several at once
	}
	for _, f := range files {
		var pause time.Duration
		for !t.IsLost() {
			if code, final := lm.settleForLock(f); final {
				refused = refused || code != fabric.OK
				break
			}
			if !env.Backoff(lm.Ctx, &pause) {
				return refused, fabric.Unavailable
			}
		}
	}
	if t.IsLost() {
		return refused, fabric.Fenced
	}
	return refused, nil
}

// settleForLock flushes a file. final is false if that is worth another try. Data that the hub refuses is left to be
// parked, or its lock could never be freed.
func (lm *Manager) settleForLock(f *dirty.File) (code fabric.Code, final bool) {
	switch code = fabric.CodeOf(lm.Files.Flush(lm.Ctx, f)); code {
	case fabric.OK, fabric.Fenced:
	case fabric.Unavailable, fabric.Unknown, fabric.Canceled:
		return code, false
	default:
		f.LoseLock()
	}
	return code, true
}

// writer is a user of a portal's mounts.
type writer struct {
	portal string
	uid    uint32
}

// writerFences holds the fences of each writer.
type writerFences struct {
	mu       sync.Mutex // guards byWriter; nothing is called under it
	byWriter map[writer]*locktable.Fences
}

// Fences returns the record of the exclusive locks that a user of a portal loses.
func (lm *Manager) Fences(portal string, uid uint32) *locktable.Fences {
	w, who := &lm.fences, writer{portal, uid}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.byWriter == nil {
		w.byWriter = map[writer]*locktable.Fences{}
	}
	if w.byWriter[who] == nil {
		w.byWriter[who] = new(locktable.Fences)
	}
	return w.byWriter[who]
}
