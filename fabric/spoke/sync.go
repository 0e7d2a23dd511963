package spoke

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/traffic/observe"
)

// Sync returns once an inode's writes and its and the caller's deferred ops are durable: at the hub, or under durable=spoke in
// the journal. For a directory in which a deferred op has met a conflict, it returns Fenced once.
func (v *view) Sync(ctx context.Context, ino fabric.Ino) error {
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	if v.durableAtSpoke() {
		v.finish(ino)
	}
	if err := v.commit(ctx, ino); err != nil {
		return err
	}
	v.s.mu.Lock()
	defer v.s.mu.Unlock()
	if n := v.s.meta.inodes[ino]; n != nil && n.conflict {
		n.conflict = false
		return fabric.Fenced
	}
	return nil
}

// Sync implements fabric.File. If data has been parked since the last Sync, it returns Fenced once.
func (h *handle) Sync(ctx context.Context) error {
	if h.fenced() {
		return fabric.Fenced
	}
	if err := h.v.Sync(ctx, h.ino); err != nil {
		return err
	}
	h.s.mu.Lock()
	defer h.s.mu.Unlock()
	if n := h.s.meta.inode(h.ino); n.parks != h.parks {
		h.parks = n.parks
		return fabric.Fenced
	}
	return nil
}

// commit makes the caller's deferred ops, and the writes to ino unless it is 0, as durable as the caller requires.
func (v *view) commit(ctx context.Context, ino fabric.Ino) error {
	s := v.s
	s.mu.Lock()
	ops := max(s.deferred.before(ino), s.closed.State(v.writer(), 0).LastOp)
	s.mu.Unlock()
	for v.durableAtSpoke() {
		ok, err := s.commitToJournal(ctx, ino, ops, v.p.policy.HoldMax)
		if !ok && err == nil {
			break
		}
		if !errors.Is(err, errNoCopy) {
			return err
		}
		if ok, err := s.commitWhileNoCopy(ctx, ino, ops); ok || err != nil {
			return err
		}
	}
	return s.commitToHub(ctx, ino, ops)
}

// errNoCopy means that the journal would be enough if it had its second copy.
var errNoCopy = errors.New("the journal has no second copy")

// recheckCopy is how often a commit that waits for the hub looks for a new copy of the journal.
const recheckCopy = time.Second

// commitWhileNoCopy is commitToHub, but returns false as soon as the journal has a copy again. An upload may take hours.
func (s *Spoke) commitWhileNoCopy(ctx context.Context, ino fabric.Ino, ops uint64) (ok bool, err error) {
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		for sleep(waiting, recheckCopy) == nil {
			if enough, err := s.deps.Mirror.Sync(waiting); enough && err == nil {
				stop()
			}
		}
	}()
	err = s.commitToHub(waiting, ino, ops)
	if fabric.CodeOf(err) == fabric.Canceled && waiting.Err() != nil && ctx.Err() == nil {
		return false, nil
	}
	return err == nil, err
}

// commitToHub is commit under durable=hub, for the deferred ops up to ops.
func (s *Spoke) commitToHub(ctx context.Context, ino fabric.Ino, ops uint64) error {
	s.mu.Lock()
	if n := s.dirty[ino]; n == nil || !n.file.inline() || !s.deferrer.mayStageLocked(ino) {
		s.deferred.expedite(ops) // they travel while the file is uploaded
	}
	s.mu.Unlock()
	if err := s.syncFile(ctx, ino); err != nil {
		return err
	}
	return s.awaitDeferredUpTo(ctx, ops)
}

// durableAtSpoke reports whether the journal is durable enough for the caller.
func (v *view) durableAtSpoke() bool {
	return v.p.policy.DurableAtSpoke && v.who.Commit != fabric.CommitHub
}

// syncFile makes a file durable at the hub. The flush continues if the caller gives up, because a publish is retried
// until its outcome is known, however long a partition lasts.
func (s *Spoke) syncFile(ctx context.Context, ino fabric.Ino) error {
	s.mu.Lock()
	n := s.meta.inodes[ino]
	var f *file
	if n != nil {
		f = n.file
	}
	s.mu.Unlock()
	if f == nil {
		return nil
	}
	if err := s.lockFlush(ctx, f); err != nil {
		return err
	}
	written := f.lastSeq()
	done := make(chan error, 1)
	flushing, step := observe.StartStep(observe.Inherit(s.ctx, ctx), "spoke.flush")
	s.workers.Go(func() {
		err := s.flushVersion(flushing, f, s.awaitedFlush())
		step.End(err)
		if err == nil {
			f.assertPublished(written)
		}
		f.flush.Unlock()
		done <- err
	})
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return contextError(ctx)
	}
}

// commitToJournal is commit under durable=spoke. ok is false if the journal is not enough and the data must go to the
// hub. It returns errNoCopy if a second copy of the journal would do too.
func (s *Spoke) commitToJournal(ctx context.Context, ino fabric.Ino, ops uint64, hold time.Duration) (ok bool, err error) {
	if s.journalSyncPoint(ino) != nil {
		return false, nil // syncing to the hub needs no journal space
	}
	if enough, err := s.syncJournal(ctx); ctx.Err() != nil {
		return false, contextError(ctx)
	} else if err != nil {
		return false, &fabric.Error{Op: "sync", Ino: ino, Code: storageCode(err), Err: err}
	} else if !enough {
		return false, errNoCopy
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	ss := s.sess
	if err := s.awaitDeferredLocked(ctx, min(ops, s.deferred.unprotected)); err != nil {
		return false, err
	}
	if s.dirty[ino] != nil {
		if err := s.markers.setLocked(ctx, ino, hold); err != nil || !s.markers.hasLocked(ino) || !s.markers.markableLocked(ino) {
			return false, err
		}
		s.deferrer.noteUseLocked(ino, s.deps.Boot())
	}
	return ss.ctx.Err() == nil && s.deps.Boot() < ss.rights.Until(), nil // without a lease the markers may be gone
}

// Mirror keeps a copy of a journal, which another node publishes if this one is lost.
type Mirror interface {
	// Sync returns once the copy has all records so far, or can no longer be published. enough reports whether the journal
	// is then as durable as the operator has asked for.
	Sync(ctx context.Context) (enough bool, err error)
}

// syncJournal syncs the journal, and its copy meanwhile. enough is as in Mirror.
func (e *env) syncJournal(ctx context.Context) (enough bool, err error) {
	defer e.waits.Begin("the journal's disk, or the node with its copy").End()
	if e.deps.Mirror == nil {
		return true, e.journal.Sync()
	}
	local := make(chan error, 1)
	go func() { local <- e.journal.Sync() }()
	enough, err = e.deps.Mirror.Sync(ctx)
	return enough, cmp.Or(<-local, err)
}

// journalSyncPoint records that a file's current data is about to be acknowledged. From then on it is parked rather
// than dropped, even if the file is removed.
func (s *Spoke) journalSyncPoint(ino fabric.Ino) error {
	s.mu.Lock()
	n := s.dirty[ino]
	if n == nil || n.state.Nlink == 0 {
		s.mu.Unlock()
		return nil
	}
	f := n.file
	f.mu.Lock()
	seq, synced := f.seq, f.syncedSeq
	f.mu.Unlock()
	s.mu.Unlock()
	f.writeBaseNote()
	if synced == seq {
		return nil
	}
	if _, _, err := s.journal.Append(journal.Record{Type: journal.Promised, Ino: ino, Seq: seq}, nil); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.syncedSeq = max(f.syncedSeq, seq)
	return nil
}
