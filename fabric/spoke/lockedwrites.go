package spoke

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/locktable"
	"github.com/spokefs/spokefs/internal/base/caller"
)

// A node cannot tell which files a lock stands for. So every change that it makes while it holds an exclusive lock counts
// as made under that lock. Such a change reaches the hub before the unlock, and never in a later session. See "Locks" in
// docs/internals/coherence.md.

// tag identifies the session in the journal. It is never 0, and stays the same when the session is reopened.
func (ss *session) tag() uint32 { return binary.LittleEndian.Uint32(ss.link.Ticket.Session[:]) | 1 }

// tagLocked returns the journal.Record.LockedIn of a change that is made now.
func (lm *lockManager) tagLocked() uint32 {
	if lm.current.Guarding() {
		return lm.sess.tag()
	}
	return 0
}

// noteLockTagLocked records whether a new journal record was written under a lock. The caller holds f.mu.
func (f *file) noteLockTagLocked(r *journal.Record, seq uint64) {
	if r.LockedIn == 0 {
		return
	}
	if f.underLockLocked() && f.lockedIn != r.LockedIn {
		f.lockLost = true
	}
	f.lockedIn = r.LockedIn
	f.lockedSeq = seq
}

// underLockLocked reports whether an unpublished change was made under a lock. The caller holds f.mu.
func (f *file) underLockLocked() bool { return len(f.records) > 0 && f.records[0].seq <= f.lockedSeq }

// outlivedLockLocked reports whether the unpublished changes must be parked, unless a dirty marker has kept the lock's
// next holder from the file. The caller holds f.mu.
func (f *file) outlivedLockLocked(ss *session) bool {
	return f.lockLost || f.underLockLocked() && f.lockedIn != ss.tag()
}

// outlivedLock is outlivedLockLocked for a caller without f.mu.
func (f *file) outlivedLock(ss *session) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.outlivedLockLocked(ss)
}

// publishLockedWrites must be called before an owner gives up l's range of a file. If it has that exclusively, the call
// returns once what was written under locks is published or parked, and the hub has all deferred ops.
//
// It passes over a large upload that was under way before the lock, which is most likely another program's. That stays
// under W, and is parked if the session is lost.
func (lm *lockManager) publishLockedWrites(t *locktable.Table, o *locktable.Owner, ino fabric.Ino, l fabric.Lock) error {
	since, ok := o.Guards(l)
	if !ok {
		return nil
	}
	refused, err := lm.flushForLock(t, func(f *file) bool {
		earlier := f.dirtySince < since && f.written() > int64(lm.cfg.UploadBatch)
		return f.ino == ino || f.underLockLocked() && !earlier
	})
	if refused { // the session may have ended before its lease, which only the hub can tell the holder
		lm.cached.recall(ino, l.Kind)
	}
	if err != nil {
		return err
	}
	return lm.awaitDeferred(lm.ctx)
}

// parkLostWrites returns once no unpublished change has outlived its lock, so that a new holder at this node does not
// read what is about to be parked. Only a session's first lock has to look.
func (lm *lockManager) parkLostWrites(t *locktable.Table) error {
	if lm.checked.Load() == t {
		return nil
	}
	ss, err := lm.strict().readySession(lm.ctx)
	if err == nil {
		_, err = lm.flushForLock(t, func(f *file) bool { return f.outlivedLockLocked(ss) })
	}
	if err == nil {
		lm.checked.Store(t)
	}
	return err
}

// flushForLock publishes or parks the dirty files that wanted selects, which is called under file.mu. It returns Fenced
// if the session of t is lost. refused means that a file was not published.
func (lm *lockManager) flushForLock(t *locktable.Table, wanted func(*file) bool) (refused bool, err error) {
	files := map[fabric.Ino]*file{}
	lm.mu.Lock()
	for ino, n := range lm.dirty {
		n.file.mu.Lock()
		if wanted(n.file) {
			n.file.urgent = true
			files[ino] = n.file
		}
		n.file.mu.Unlock()
	}
	lm.mu.Unlock()
	if len(files) > 1 {
		lm.flusher.wake() // it works on several at once
	}
	for _, ino := range slices.Sorted(maps.Keys(files)) {
		var pause time.Duration
		for !t.IsLost() {
			if code, final := lm.settleForLock(files[ino]); final {
				refused = refused || code != fabric.OK
				break
			}
			if !backoff(lm.ctx, &pause) {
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
func (lm *lockManager) settleForLock(f *file) (code fabric.Code, final bool) {
	switch code = fabric.CodeOf(lm.flushFile(lm.ctx, f)); code {
	case fabric.OK, fabric.Fenced:
	case fabric.Unavailable, fabric.Unknown, fabric.Canceled:
		return code, false
	default:
		f.mu.Lock()
		f.lockLost = f.dirty
		f.mu.Unlock()
	}
	return code, true
}

// writer is a user of a portal's mounts.
type writer struct {
	portal string
	uid    uint32
}

// writerFences holds the present fence of each writer. A fence that was set is replaced, and never cleared.
type writerFences struct {
	mu       sync.Mutex // guards byWriter; nothing is called under it
	byWriter map[writer]*atomic.Bool
}

func (w *writerFences) of(who writer) *atomic.Bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.byWriter == nil {
		w.byWriter = map[writer]*atomic.Bool{}
	}
	fence := w.byWriter[who]
	if fence == nil || fence.Load() {
		fence = new(atomic.Bool)
		w.byWriter[who] = fence
	}
	return fence
}

// writerFence returns the flag that is set when the caller loses an exclusive lock. The files that it then has open take no
// more writes, since any of them may be what the lock stood for.
func (v *view) writerFence() *atomic.Bool { return v.s.locks.fences.of(writer{v.p.name, v.who.UID}) }

// checkNotLostHolder refuses a change by a program that has lost an exclusive lock and not yet let go of it, because the
// change could undo what the next holder has done. Call it after any wait for a new session.
func (cs *commandSender) checkNotLostHolder(ctx context.Context) error {
	if cs.lostHolders.Any() && cs.lostHolders.Has(caller.Group(ctx)) {
		return fabric.Fenced
	}
	return nil
}
