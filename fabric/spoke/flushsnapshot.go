package spoke

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/storage"
)

// flushMode says how a flush runs.
type flushMode struct {
	store   content.Putter
	grows   bool // it takes in what is appended meanwhile
	awaited bool // a caller waits for it
	// freeSlot lets another background flush start. It must be called before a wait for deferred ops, which may wait for that flush.
	freeSlot func()
}

// flushSnapshot is the state of a file that one flush uploads and publishes.
type flushSnapshot struct {
	flushMode
	f       *file
	version content.Version
	op      namespace.Publish
	seq     uint64 // of the newest journal record in it

	followed atomic.Int64 // its part of flusher.followed
}

// takeLocked makes the snapshot the file's current state. The caller holds f.mu and f.flush.
func (p *flushSnapshot) takeLocked(holdsW bool) {
	f, v := p.f, &p.version
	v.Base, v.Over, v.Size, v.Whole, v.Sent = f.base, slices.Clone(f.overlay), f.size, f.uploadAll, &f.uploaded
	p.op = namespace.Publish{Ino: f.ino, Base: f.hubIver, Mtime: f.mtime, Atime: f.atime, Ctime: f.ctime,
		Changes: max(1, f.localChanges), KillPriv: f.killPriv, Unheld: !holdsW}
	p.seq, f.unflushed = f.seq, 0
	f.publishing, f.localChanges = &p.op, p.op.Changes
}

// maxFollow is how long a flush follows a writer, as a multiple of Config.Linger. It bounds how late the earliest writes
// become durable and leave the journal.
const maxFollow = 30

// follow lets the upload take in what is appended to the file meanwhile. Otherwise the link would be idle for several
// round trips between one flush and the next. The upload must use the returned Putter, and be followed by endFollowing.
func (p *flushSnapshot) follow(ss *session, put content.Putter) content.Putter {
	s, f := p.f.s, p.f
	deadline, awaited := s.deps.Boot().Add(maxFollow*s.cfg.Linger), false
	p.version.Grow = func(cut int64) bool {
		if awaited || s.deps.Boot() > deadline {
			return false
		}
		awaited = f.waiters.Load() > 0 // this last step includes what they wait for
		s.mu.Lock()
		right, _ := ss.rights.Right(f.ino)
		undisturbed := s.sess == ss && right&rights.W != 0 && !p.op.Unheld && !s.baseChangedLocked(f)
		f.mu.Lock()
		s.mu.Unlock()
		defer f.mu.Unlock()
		if undisturbed && p.mayGrowLocked(cut) {
			p.takeLocked(true)
		}
		return undisturbed && !awaited && !f.urgent
	}
	return func(ctx context.Context, blobs []storage.Blob, about content.About) error {
		err := put(ctx, blobs, about)
		if err == nil && s.deps.Boot() <= deadline {
			p.followed.Add(int64(about.Bytes))
			s.flusher.followed.Add(int64(about.Bytes))
		}
		return err
	}
}

func (p *flushSnapshot) endFollowing() { p.f.s.flusher.followed.Add(-p.followed.Swap(0)) }

// mayGrowLocked reports whether the file has newer writes, all of them at or after cut, and nothing else has happened to it.
func (p *flushSnapshot) mayGrowLocked(cut int64) bool {
	f := p.f
	return f.seq > p.seq && f.dirty && f.publishing == &p.op && f.uploadAll == p.version.Whole &&
		!f.needsReconcile && !f.lockLost && f.size > max(cut, fabric.MaxInline) && !f.overlay.ChangedBefore(cut, p.seq)
}
