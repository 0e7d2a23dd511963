package dirty

import (
	"context"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/storage/chunk"
)

// Standing is what the metadata cache knows of a file at one moment.
type Standing struct {
	Session     uint32 // the session's tag
	HoldsW      bool
	BaseChanged bool // another node has changed the content under the unpublished writes
}

// Snapshot is the state of a file that one flush uploads and publishes.
type Snapshot struct {
	Version content.Version   // what is uploaded
	Op      namespace.Publish // what is sent afterwards; the upload provides its Content
	Seq     uint64            // of the newest journal record in it
}

// Verdict says what a flush must do.
type Verdict uint8

// The verdicts of BeginFlush.
const (
	NothingToFlush Verdict = iota
	Undecided              // recovery has yet to decide
	Publish
	PublishIfMarked // without a dirty marker at the hub, the writes must be parked
)

// BeginFlush takes a snapshot, unless the verdict is NothingToFlush or Undecided. The caller holds f.Flush. Discard calls
// endUpload.
func (f *File) BeginFlush(p *Snapshot, st Standing, endUpload context.CancelCauseFunc) Verdict {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case !f.dirty:
		return NothingToFlush
	case f.recovery != Publishable:
		return Undecided
	}
	f.takeLocked(p, st.HoldsW)
	f.uploaded.Store(0)
	f.endUpload = endUpload
	if f.inDoubtLocked(st) {
		return PublishIfMarked
	}
	return Publish
}

// inDoubtLocked reports whether another node may have changed the file, or have had the lock that it was written under.
func (f *File) inDoubtLocked(st Standing) bool {
	return st.BaseChanged || f.outlivedLockLocked(st.Session)
}

// InDoubt reports whether the unpublished writes must be parked, unless a dirty marker has kept other nodes from the file.
func (f *File) InDoubt(st Standing) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.inDoubtLocked(st)
}

// WillBePublished reports whether nothing suggests that the unpublished writes will be parked.
func (f *File) WillBePublished(st Standing) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.recovery == Publishable && !f.inDoubtLocked(st)
}

// PublishingWithoutW reports whether a publish is in flight that the hub may refuse, which would park the later writes too.
func (f *File) PublishingWithoutW() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.publishing != nil && f.publishing.Unheld
}

// takeLocked copies the file's current state into a snapshot.
func (f *File) takeLocked(p *Snapshot, holdsW bool) {
	v := &p.Version
	v.Base = f.base
	v.Over = slices.Clone(f.overlay)
	v.Size = f.size
	v.Whole = f.baseState == baseMayBeLost
	v.Sent = &f.uploaded
	p.Op = namespace.Publish{Ino: f.Ino, Base: f.hubIver, Mtime: f.mtime, Atime: f.atime, Ctime: f.ctime,
		Changes: max(1, f.localChanges), KillPriv: f.killPriv, Unheld: !holdsW}
	p.Seq = f.seq
	f.unflushed = 0
	f.publishing = &p.Op
	f.localChanges = p.Op.Changes
}

// Grow adds the file's newer writes to the snapshot of a flush under W. The upload has already cut the bytes before the offset cut
// into chunks, so the snapshot stays as it is if a newer write lies there. Grow reports whether more writes may follow.
func (f *File) Grow(p *Snapshot, cut int64) (more bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	isLatestSnapshot := f.dirty && f.publishing == &p.Op
	isPublishable := f.recovery == Publishable && !f.lockLost
	baseIsAsTaken := p.Version.Whole == (f.baseState == baseMayBeLost)
	undisturbed := isLatestSnapshot && isPublishable && baseIsAsTaken
	hasMoreToCut := f.seq > p.Seq && f.size > max(cut, fabric.MaxInline)
	if undisturbed && hasMoreToCut && !f.overlay.ChangedBefore(cut, p.Seq) {
		f.takeLocked(p, true)
	}
	return !f.urgent
}

// NoteUnanswered records that the hub may or may not have applied the publish of a snapshot.
func (f *File) NoteUnanswered(p *Snapshot) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.unanswered = p
}

// Applied returns the unanswered snapshot if the hub's inode shows that the hub has applied it, and nil otherwise.
func (f *File) Applied(h *chunk.Hasher, there *namespace.Inode) *Snapshot {
	f.mu.Lock()
	defer f.mu.Unlock()
	p := f.unanswered
	if p == nil || f.recovery != Publishable {
		return nil
	}
	hubHasIt := there.Mtime == p.Op.Mtime && SameContent(h, &there.Content, &p.Op.Content)
	if !hubHasIt {
		return nil
	}
	return p
}

// HasUnanswered reports whether the hub may have applied a publish whose reply has not come. f may be nil.
func (f *File) HasUnanswered() bool {
	if f == nil {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.unanswered != nil
}

// IsUnwritten reports whether an inode of the hub has changed at most in its names and attributes since the oldest unpublished write.
func (f *File) IsUnwritten(h *chunk.Hasher, there *namespace.Inode) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.records) > 0 && f.recovery == Publishable && isUnwritten(h, there, &f.base, f.records[0].At)
}

// FinishPublish makes the published content the file's base. a is what the hub has replied. It returns the places of the
// records that were published.
func (f *File) FinishPublish(p *Snapshot, a *fabric.Attr, now fabric.Instant) Released {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.base = p.Op.Content
	f.baseState = baseStored
	f.iver = a.Iver
	f.hubIver = max(f.hubIver, a.Iver)
	f.overlay.DropThrough(p.Seq)
	f.dirty = f.dirty && f.seq > p.Seq // Discard may have dropped the newer writes
	f.lockLost = f.lockLost && f.dirty
	f.killPriv = f.killPriv && f.killPrivSeq > p.Seq
	f.urgent = false
	f.unanswered = nil
	if f.publishing == &p.Op {
		f.localChanges -= p.Op.Changes
	}
	f.publishing = nil
	if f.dirty {
		f.dirtySince = now
	} else {
		f.atime = 0
		f.mtime = a.Mtime
		f.size = p.Op.Content.Size
	}
	return f.takeRecordsLocked(p.Seq)
}

// Promise returns the promise of an unpublished version. The hub accepts it if it would accept the publish.
func (f *File) Promise(rule *order.Rule, v order.Version, st Standing) namespace.Promise {
	f.mu.Lock()
	defer f.mu.Unlock()
	p := namespace.Promise{Writer: rule.UndoLog, Ino: v.Ino, Seq: v.Seq, Base: f.hubIver, Unheld: !st.HoldsW, Hold: rule.Hold}
	if f.recovery == Restored || f.inDoubtLocked(st) { // only an earlier marker lets it be published
		p.Base = 0
		p.Unheld = true
	}
	return p
}

// Due reports whether the background should flush the file now. With deferred ops, it lingers even after a close.
func (f *File) Due(now fabric.Instant, linger time.Duration, hasDeferredOps bool) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.dirty || f.recovery != Publishable || f.followed.Seq != 0 {
		return false
	}
	needsNoLingering := !hasDeferredOps && (f.urgent || f.streamingLocked())
	hasLingered := now.Sub(f.dirtySince) >= linger
	return needsNoLingering || hasLingered
}

// Hurry makes the file due without lingering, and reports whether it has unpublished writes.
func (f *File) Hurry() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.urgent = f.dirty
	return f.dirty
}

// streamingBatches is how many uploads' worth of new writes make a file Streaming.
const streamingBatches = 4

func (f *File) streamingLocked() bool { return f.unflushed >= streamingBatches*f.batch }

// Streaming reports whether so much has been written that waiting for more would only leave the link idle.
func (f *File) Streaming() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.streamingLocked()
}

// Inline reports whether the file's content travels in its publish.
func (f *File) Inline() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.size <= fabric.MaxInline
}

// Follow records that a change waits for a version. If it returns true, the caller must flush the file until
// EndFollowIfPublished reports true.
func (f *File) Follow(v order.Version) (start bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	start = f.followed.Seq == 0
	if v.Seq > f.followed.Seq {
		f.followed = v
	}
	return start
}

// Followed reports whether a flush is running for a change that waits for the file.
func (f *File) Followed() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.followed.Seq != 0
}

// EndFollowIfPublished ends the caller's task from Follow, unless a version that a change waits for is still unpublished. It
// checks and ends in one step, so that a concurrent Follow either extends this task or starts the next.
func (f *File) EndFollowIfPublished() (ended bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.hasRecordUpToLocked(f.followed.Seq) {
		f.followed = order.Version{}
	}
	return f.followed.Seq == 0
}
