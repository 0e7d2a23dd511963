package spoke

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

// This file publishes the closed files that changes wait for.

// freeUndoLog waits until the hub no longer keeps the files that the caller has removed, if err says that a quota is full. It
// reports whether the call is worth another try.
func (v *view) freeUndoLog(ctx context.Context, err error) bool {
	s := v.s
	if fabric.CodeOf(err) != fabric.Quota || !v.durableAtSpoke() {
		return false
	}
	if s.awaitPublished(ctx, s.closed.Pending(v.writer(), 0)) != nil {
		return false
	}
	s.releaseKept()
	s.mu.Lock()
	defer s.mu.Unlock()
	unpinning := slices.Collect(maps.Keys(s.inflight.closes))
	err = s.awaitLocked(ctx, func() bool {
		return !slices.ContainsFunc(unpinning, func(ino fabric.Ino) bool { return s.inflight.closes[ino] > 0 })
	})
	return err == nil
}

// releaseKept frees the removed files that no round needs any more.
func (s *Spoke) releaseKept() {
	for _, ino := range s.closed.TakeReleased() {
		s.commands.releaseOrphan(ino)
	}
}

// awaitPublished returns once some versions are published, parked or discarded. It waits through outages. If the hub refuses
// a file, that fails one call, and later changes no longer follow the file: they may be what makes room for it.
func (s *Spoke) awaitPublished(ctx context.Context, versions []order.Version) error {
	if len(versions) == 0 {
		return nil
	}
	defer s.waits.Begin("the upload of files that the same user has closed").End()
	s.mu.Lock()
	for _, v := range versions[1:] {
		s.flushFollowedLocked(v)
	}
	s.mu.Unlock()
	for _, v := range versions {
		var pause time.Duration
		for s.dirtyFile(v.Ino).lacks(v) {
			err := s.syncFile(ctx, v.Ino)
			if isRefusedFlush(err) {
				s.closed.Remove(v.Ino)
				return err
			}
			if s.ctx.Err() != nil {
				return fabric.Unavailable
			}
			if err != nil && !backoff(ctx, &pause) {
				return contextError(ctx)
			}
		}
	}
	return nil
}

// lacks reports whether a version of the file is still to be published. f may be nil.
func (f *file) lacks(v order.Version) bool {
	if f == nil {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.records) > 0 && f.records[0].seq <= v.Seq
}

// flushFollowedLocked flushes a version that a change waits for. Such flushes have slots of their own, so that they never queue
// behind the long uploads of other writers.
func (s *Spoke) flushFollowedLocked(v order.Version) {
	n := s.dirty[v.Ino]
	if n == nil {
		return
	}
	f := n.file
	running := f.followed.Seq != 0
	if v.Seq > f.followed.Seq {
		f.followed = v
	}
	if !running {
		s.workers.Go(func() { s.runFollowedFlush(f) })
	}
}

// runFollowedFlush flushes a file until f.followed is settled.
func (s *Spoke) runFollowedFlush(f *file) {
	for f.flush.Acquire(s.ctx) == nil {
		if !s.stillFollowed(f) {
			f.flush.Unlock()
			return
		}
		slots := s.flusher.following
		if f.inline() {
			slots = s.flusher.inlining
		}
		slots <- struct{}{}
		s.flushInBackground(f, slots)
		if !s.stillFollowed(f) || sleep(s.ctx, retryPause) != nil { // the pause gives recovery its turn at f.flush
			return
		}
	}
}

func (s *Spoke) stillFollowed(f *file) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !f.lacks(f.followed) {
		f.followed = order.Version{}
	}
	return f.followed.Seq != 0
}
