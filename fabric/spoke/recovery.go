package spoke

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/storage"
)

// recoveredFile holds the writes to one file that an earlier process did not publish.
type recoveredFile struct {
	ino       fabric.Ino
	base      uint64 // the file's version under the newest record
	records   []journal.Record
	places    []journal.Place
	syncedSeq uint64 // the newest record that Sync acknowledged
	file      *file  // set by loadRecovered; its flush stays locked until resolveRecovered
}

func (u *recoveredFile) lastWritten() (at fabric.Time) {
	for _, r := range u.records {
		at = max(at, r.At)
	}
	return at
}

// replay recovers what an earlier process wrote and did not publish, before anything is served. If the session is the
// same, it still has its W rights. We reclaim them before we listen for recalls, so other nodes get them only after the
// publish. See "Restarts" in docs/internals/coherence.md.
func (s *Spoke) replay(ctx context.Context, ss *session, same bool) error {
	todo, err := s.readJournal()
	if err == nil {
		err = s.drain(ctx)
	}
	if err == nil {
		err = s.replayMarkers(ctx, todo)
	}
	if err == nil && !s.info.ReadOnly {
		err = s.releaseOldInodeQuota(ctx)
	}
	if err != nil {
		return fmt.Errorf("spoke: replay: %w", err)
	}
	if len(todo) > 0 {
		s.deps.Slog.Info("recovering unpublished writes from the journal", "files", len(todo), "session", same)
	}
	if same {
		s.reclaimWriteRights(ctx, todo)
	}
	s.listen(ss)
	var errs []error
	for _, u := range todo { // continue after an error, because loaded files must be unlocked
		errs = append(errs, s.resolveRecovered(ctx, u))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("spoke: replay: %w", err)
	}
	return nil
}

// readJournal queues the journal's deferred ops and returns its unpublished writes by file.
func (s *Spoke) readJournal() (todo []*recoveredFile, err error) {
	files := map[fabric.Ino]*recoveredFile{}
	err = s.journal.Replay(func(r journal.Record, p journal.Place) error {
		if r.Type == journal.Step {
			return s.replayDeferredOp(r, p)
		}
		u := files[r.Ino]
		if r.Type == journal.Promised {
			if u != nil {
				u.syncedSeq = r.Seq
			}
			return nil
		}
		if u == nil {
			u = &recoveredFile{ino: r.Ino}
			files[r.Ino] = u
			todo = append(todo, u)
		}
		u.base = max(u.base, r.Base)
		u.records, u.places = append(u.records, r), append(u.places, p)
		return nil
	})
	return todo, err
}

// reclaimTimeout bounds reclaimWriteRights. The hub grants a W that is still ours at once, and other nodes wait
// meanwhile.
const reclaimTimeout = 5 * time.Second

// reclaimWriteRights requests W on the recovered files. Those that it does not get are requested again later, behind
// other nodes.
func (s *Spoke) reclaimWriteRights(ctx context.Context, todo []*recoveredFile) {
	ctx, cancel := context.WithTimeout(ctx, reclaimTimeout)
	defer cancel()
	batch := min(1024, max(1, s.cfg.Inodes/2)) // inodes that are not dirty yet could be evicted
	for part := range slices.Chunk(todo, batch) {
		wants := make([]rights.Want, len(part))
		for i, u := range part {
			wants[i] = rights.Want{Ino: u.ino, Right: rights.W}
		}
		if _, err := s.strict().acquireAll(ctx, wants); err != nil {
			s.deps.Slog.Warn("cannot reclaim write rights for recovered files; will retry", "files", len(part), "err", err)
			continue
		}
		for _, u := range part {
			s.mu.Lock()
			n := s.meta.inodes[u.ino]
			ours := n != nil && n.stateValid && s.meta.valid(u.ino, rights.W)
			s.mu.Unlock()
			if ours {
				s.loadRecovered(u, s.fileOf(n))
			}
		}
	}
}

// fileOf returns the write state of an inode under W.
func (s *Spoke) fileOf(n *inode) *file {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n.file == nil {
		s.newFileLocked(n)
	}
	return n.file
}

// loadRecovered applies recovered writes to a file, and locks its flush until resolveRecovered has decided.
func (s *Spoke) loadRecovered(u *recoveredFile, f *file) {
	f.flush.Lock()
	u.file = f
	f.mu.Lock()
	for i, r := range u.records {
		f.applyLocked(r, u.places[i], r.Seq)
	}
	f.urgent, f.replaying, f.syncedSeq = true, true, u.syncedSeq
	f.mu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dirty[u.ino] = s.meta.inodes[u.ino]
	s.endMarkerReplayLocked(u.ino)
}

// resolveRecovered decides what becomes of one file's recovered writes. They are flushed as usual if the base is
// unchanged and they have not outlived a lock. They are dropped if the hub already has them, which means that the last
// process died right after publishing. Otherwise they are parked.
func (s *Spoke) resolveRecovered(ctx context.Context, u *recoveredFile) error {
	if u.file == nil {
		_, f, err := s.openForWrite(ctx, u.ino)
		restored := s.deps.History != 0 && s.deps.History != s.history.Load()    // the restored hub may have lost the file
		if fabric.CodeOf(err) == fabric.Stale && u.syncedSeq == 0 && !restored { // removed meanwhile, and nobody had it open
			for _, p := range u.places {
				s.journal.Done(p)
			}
			s.mu.Lock()
			defer s.mu.Unlock()
			s.endMarkerReplayLocked(u.ino)
			return nil
		}
		if code := fabric.CodeOf(err); code == fabric.Held || code == fabric.Stale || code == fabric.Denied {
			return s.parkRecovered(ctx, u)
		}
		if err != nil {
			return err
		}
		s.loadRecovered(u, f)
	}
	defer u.file.flush.Unlock()
	s.mu.Lock()
	state := s.dirty[u.ino].state
	outlived := u.file.outlivedLock(s.sess)
	s.mu.Unlock()
	if s.deps.History != 0 && s.deps.History != s.history.Load() && createdAfter(&state.Attr, u.lastWritten()) {
		return s.park(ctx, u.file)
	}
	ours := state.Iver == u.base && !outlived
	if !ours {
		var err error
		if ours, err = s.hubHasMarker(ctx, u.ino); err != nil {
			return err
		}
	}
	if ours {
		u.file.endReplay()
		s.flusher.wake()
		return nil
	}
	same, err := s.alreadyPublished(ctx, u.file, &state)
	if err != nil && !errors.Is(err, storage.ErrChanged) {
		return err
	}
	if !same {
		return s.park(ctx, u.file)
	}
	s.mu.Lock()
	delete(s.dirty, u.ino)
	s.mu.Unlock()
	u.file.discard()
	u.file.endReplay()
	return nil
}

// parkRecovered parks the recovered writes to a file that is held for another site, was removed, or is no longer
// covered by the access grant.
func (s *Spoke) parkRecovered(ctx context.Context, u *recoveredFile) error {
	state, err := s.strict().loadInode(ctx, u.ino, false)
	if err != nil && fabric.CodeOf(err) != fabric.Stale {
		return err
	}
	s.mu.Lock()
	n := s.meta.inode(u.ino)
	n.state = state
	f := s.newFileLocked(n)
	s.mu.Unlock()
	s.loadRecovered(u, f)
	defer f.flush.Unlock()
	return s.park(ctx, f)
}

// alreadyPublished reports whether the hub's content already contains the dirty writes.
func (s *Spoke) alreadyPublished(ctx context.Context, f *file, state *namespace.Inode) (bool, error) {
	v := f.snapshot()
	if v.Size != state.Size {
		return false, nil
	}
	mine, theirs := make([]byte, 1<<20), make([]byte, 1<<20)
	for i := range v.Over {
		p := v.Over[i].Cut(v.Over[i].Off, v.Size)
		for off := p.Off; off < p.End(); {
			n := min(int64(len(mine)), p.End()-off)
			if err := s.content.Read(ctx, &v, mine[:n], off, storage.Demand, nil); err != nil {
				return false, err
			}
			if err := s.content.Read(ctx, &content.Version{Base: state.Content}, theirs[:n], off, storage.Demand, nil); err != nil {
				return false, err
			}
			if !bytes.Equal(mine[:n], theirs[:n]) {
				return false, nil
			}
			off += n
		}
	}
	return true, nil
}

// recoverDirtyFiles resumes the files that were dirty when a session was lost.
func (s *Spoke) recoverDirtyFiles(ctx context.Context) {
	s.mu.Lock()
	var files []*file
	for _, n := range s.dirty {
		files = append(files, n.file)
	}
	s.mu.Unlock()
	for _, f := range files {
		s.reacquireWrite(ctx, f)
	}
}

// reacquireWrite reacquires W on a file that was dirty when the session was lost, and parks the dirty data if another
// site has changed the file.
//
// Once we hold W, writes and flushes are blocked until that check is done. Otherwise the hub would accept a publish
// without comparing base versions, and a new write could be parked with the old data. They must not be blocked any
// earlier: a writer may already hold W, and a recall of it waits for that writer and its flush.
func (s *Spoke) reacquireWrite(ctx context.Context, f *file) {
	f.mu.Lock()
	adrift, unsettled := f.needsReconcile, f.replaying
	f.mu.Unlock()
	if unsettled {
		return // replay decides
	}
	if adrift {
		s.reconcileAfterRestore(ctx, f)
		return
	}
	_, err := s.strict().acquire(ctx, rights.Want{Ino: f.ino, Right: rights.W, Wait: true})
	f.flush.Lock()
	defer f.flush.Unlock()
	s.setParking(f, true)
	defer s.setParking(f, false)
	f.waitForWrites()
	if f.clean() {
		return
	}
	s.mu.Lock()
	moved := s.baseChangedLocked(f) || f.outlivedLock(s.sess)
	moved = moved && s.markers[f.ino] == nil // with a marker, the flush asks the hub whether others could use the file
	s.mu.Unlock()
	switch {
	case fabric.CodeOf(err) == fabric.Stale:
		s.handleRefusedPublish(f, fabric.Stale)
	case err != nil && fabric.CodeOf(err) != fabric.Held: // after Held, the publish is refused and parks the data
		s.deps.Slog.Error("cannot publish dirty data of a lost session yet", "ino", f.ino, "err", err)
	case moved:
		if err := s.park(ctx, f); err != nil {
			s.deps.Slog.Error("cannot park dirty data of a lost session", "ino", f.ino, "err", err)
		}
	default:
		f.mu.Lock()
		f.urgent = true
		f.mu.Unlock()
		s.flusher.wake()
	}
}
