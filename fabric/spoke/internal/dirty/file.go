// Package dirty has a file's unpublished writes: the journal records that the hub does not have yet, over the content that it
// has.
//
// The invariant: a record stays in its File, and readable in the journal, until a publish has taken it or the File is
// discarded. Both hand the record's place to the caller, who releases it. The package does no I/O.
package dirty

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

// File is the write state of a file. It exists from the first write for as long as the inode is cached.
//
// The file's content is overlay laid over base, up to size. Records enter in the order of their numbers, and leave oldest first. So
// one number, such as syncedSeq, cutSeq or lockedSeq, is enough to tell whether any unpublished record has some property.
//
// The lock order is Flush, Writing, the lock of the metadata cache, and last the File's own.
type File struct {
	Ino     fabric.Ino
	Flush   env.Latch    // one flush at a time
	Writing env.Latch    // held while a record is appended to the journal
	Waiters atomic.Int32 // callers waiting for the flush in progress

	batch         int64                       // the bytes of one upload
	uploaded      atomic.Int64                // bytes that the flush in progress has uploaded
	unwrittenNote atomic.Pointer[encodedNote] // the latest note, until WriteNote takes it for the journal
	noting        env.Latch                   // held while that is written

	mu        sync.Mutex        // guards the fields below; never held across I/O
	base      namespace.Content // the published content under the unpublished writes
	baseState baseState
	iver      uint64   // the change attribute of base
	hubIver   uint64   // the newest version at the hub that ctime accounts for
	lostIver  uint64   // hubIver when the hub last went back in time
	identity  Identity // as of the last note

	dirty      bool
	dirtySince fabric.Instant // when the file became dirty, or when the last publish left it so
	overlay    content.Overlay
	records    []record // the unpublished ones, oldest first
	seq        uint64   // of the newest record
	syncedSeq  uint64   // the newest record that Sync has acknowledged from the journal
	cutSeq     uint64   // the newest record that has truncated the hub's content

	size         int64 // with the unpublished writes, like mtime
	mtime        fabric.Time
	ctime        fabric.Time // of the last local change
	atime        fabric.Time // set locally and not yet published, or 0
	localChanges uint64      // changes since base
	killPriv     bool        // the next publish clears setuid and setgid
	killPrivSeq  uint64      // the newest record that requires this

	recovery   Recovery
	parking    bool                    // its content is being parked or may be, and writers wait
	urgent     bool                    // it is due without lingering, as after a close
	unflushed  int64                   // bytes written since the last flush took its snapshot
	followed   order.Version           // the newest version that a change of names waits for; see Follow
	publishing *namespace.Publish      // the op of the latest snapshot, until the hub is seen to have applied it
	unanswered *Snapshot               // sent to the hub in a session that ended before the reply
	endUpload  context.CancelCauseFunc // of the latest flush; may be nil

	jobs      []*jobs.Job // that have made the unpublished writes
	removed   bool        // by this node
	lost      bool        // see Lose
	discarded bool        // see Discard

	lockLost  bool     // written under a lock that was lost
	lockedSeq uint64   // the newest record that was written under a lock
	lockedIn  uint32   // the tag of the session in which that record was written
	lockedBy  soleUser // of the unpublished records that were written under a lock

	tree           fabric.Ino // the quota tree that the file counts against
	quotaPending   int64      // reserved bytes that its unpublished writes use
	quotaUnwritten int64      // the part of quotaPending whose writes are not in the overlay yet
}

// baseState says what is known of the content under the unpublished writes.
type baseState uint8

const (
	baseStored    baseState = iota // the hub has its chunks
	baseMayBeLost                  // the hub has been restored since, so a flush uploads them too
	baseUnknown                    // the journal does not say what it was, and an empty file stands in for it
)

// record locates an unpublished journal record.
type record struct {
	Seq   uint64
	Place journal.Place
	At    fabric.Time // the mtime that it has given the file
}

// New returns the write state of a file without unpublished writes. batch is the size of one upload, in bytes.
func New(ino fabric.Ino, state *namespace.Inode, batch int64) *File {
	return &File{Ino: ino, batch: batch, base: state.Content, iver: state.Iver, hubIver: state.Iver, size: state.Size, mtime: state.Mtime}
}

// Write is a change that is in the journal.
type Write struct {
	journal.Record // with its Seq
	Place          journal.Place
	Ctime          fabric.Time
	Atime          fabric.Time // 0 leaves it as it is
	KillPriv       bool        // it clears setuid and setgid
	Quota          int64       // bytes that ChargeQuota has counted for it
	User           uint32
	Job            *jobs.Job // nil if it is unknown
}

// Add applies a change. The caller holds f.Writing. first means that the change is the oldest unpublished one, so the file needs
// a new note. due means that the change has made the file Streaming.
func (f *File) Add(w *Write, now fabric.Instant) (first, due bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	wasStreaming := f.streamingLocked()
	f.noteLockingUserLocked(w)
	f.applyLocked(&w.Record, w.Place, now)
	f.noteJobLocked(w.Job)
	f.ctime = w.Ctime
	f.atime = cmp.Or(w.Atime, f.atime)
	f.quotaUnwritten -= w.Quota
	if w.KillPriv {
		f.killPriv = true
		f.killPrivSeq = w.Seq
	}
	return len(f.records) == 1, !wasStreaming && f.streamingLocked()
}

// applyLocked adds a journaled record to the overlay.
func (f *File) applyLocked(r *journal.Record, place journal.Place, now fabric.Instant) {
	seq := r.Seq
	f.noteLockTagLocked(r)
	f.seq = seq
	f.records = append(f.records, record{seq, place, r.At})
	switch r.Type {
	case journal.Write:
		f.overlay.Put(content.Piece{Off: r.Off, Len: r.Len, Place: place, Seq: seq})
		f.size = max(f.size, r.Off+r.Len)
		f.unflushed += r.Len
	case journal.Punch:
		f.overlay.Put(content.Piece{Off: r.Off, Len: r.Len, Hole: true, Seq: seq})
	case journal.Truncate:
		// Truncated data must not reappear if the file grows again.
		if end := max(f.size, f.base.Size); r.Off < end {
			f.overlay.Put(content.Piece{Off: r.Off, Len: end - r.Off, Hole: true, Seq: seq})
		}
		if r.Off < f.base.Size {
			f.cutSeq = seq
		}
		f.size = r.Off
	}
	f.mtime = r.At
	f.localChanges++
	if !f.dirty {
		f.dirty = true
		f.dirtySince = now
	}
}

// WaitForWrites waits until every write that has passed its check of W is in the journal.
func (f *File) WaitForWrites() {
	f.Writing.Lock()
	defer f.Writing.Unlock()
}

// Clean reports whether the file has no unpublished changes.
func (f *File) Clean() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.dirty
}

// Covers reports whether the local content is at least as new as a version at the hub.
func (f *File) Covers(iver uint64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.dirty || f.iver >= iver
}

// writtenLocked returns the bytes of data in the overlay.
func (f *File) writtenLocked() (n int64) {
	for i := range f.overlay {
		if !f.overlay[i].Hole {
			n += f.overlay[i].Len
		}
	}
	return n
}

// Idle reports whether the file has no change that is unpublished or under way.
func (f *File) Idle() bool { return f.Clean() && !f.Writing.Held() }

// Content returns the file's current content. Its journal records stay readable until the next publish.
func (f *File) Content() content.Version {
	f.mu.Lock()
	defer f.mu.Unlock()
	return content.Version{Base: f.base, Over: slices.Clone(f.overlay), Size: f.size, Whole: f.baseState == baseMayBeLost}
}

// Newest returns the file's present version. ok is false if that is published.
func (f *File) Newest() (v order.Version, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return order.Version{Ino: f.Ino, Seq: f.seq, Bytes: f.bytesLeftLocked()}, f.dirty
}

// IsUnpublished reports whether a version of the file is still to be published. f may be nil.
func (f *File) IsUnpublished(v order.Version) bool {
	if f == nil {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.hasRecordUpToLocked(v.Seq)
}

// hasRecordUpToLocked reports whether the record seq, or an older one, is unpublished.
func (f *File) hasRecordUpToLocked(seq uint64) bool {
	return len(f.records) > 0 && f.records[0].Seq <= seq
}

// DirtyFor returns for how long the file has had unpublished writes. f may be nil.
func (f *File) DirtyFor(now fabric.Instant) time.Duration {
	if f == nil {
		return 0
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.dirty {
		return 0
	}
	return now.Sub(f.dirtySince)
}

// BytesLeft returns how many bytes a flush has yet to upload. It is at least 1, because the publish is still to come.
func (f *File) BytesLeft() int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.bytesLeftLocked()
}

func (f *File) bytesLeftLocked() int64 {
	if f.base.Root.External() {
		return max(1, f.size-f.uploaded.Load())
	}
	return max(1, f.writtenLocked()-f.uploaded.Load())
}

// Activity changes whenever the file is written or published.
type Activity struct {
	Seq, Iver uint64
	Flushing  bool
}

// Activity returns the file's Activity, and whether its unpublished writes are fewer bytes than one upload.
func (f *File) Activity() (a Activity, small bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return Activity{f.seq, f.iver, f.publishing != nil}, f.writtenLocked() < f.batch
}

// Released locates the journal records that a file no longer needs.
type Released []journal.Place

// ErrDiscarded ends the upload of changes that have been dropped.
var ErrDiscarded = errors.New("the changes were discarded")

// Discarded is what the journal still has of a file's discarded changes. File is nil if there was no file.
type Discarded struct {
	File   *File
	Seq    uint64 // the newest record
	Places Released
}

// Discard drops the unpublished changes, because nobody can read them any more or they are stored elsewhere. f may be nil.
func (f *File) Discard() Discarded {
	if f == nil {
		return Discarded{}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.endUpload != nil {
		f.endUpload(ErrDiscarded)
	}
	f.overlay = nil
	f.unanswered = nil
	f.dirty = false
	f.discarded = true
	f.lockLost = false
	f.recovery = Publishable
	return Discarded{f, f.seq, f.takeRecordsLocked(f.seq)}
}

// takeRecordsLocked removes the records up to seq, and returns their places.
func (f *File) takeRecordsLocked(seq uint64) (places Released) {
	for f.hasRecordUpToLocked(seq) {
		places = append(places, f.records[0].Place)
		f.records = f.records[1:]
	}
	f.records = slices.Clone(f.records)
	if len(f.records) == 0 {
		f.records = nil
	}
	return places
}

// Unsynced returns the newest record, and whether Sync has yet to acknowledge it.
func (f *File) Unsynced() (seq uint64, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.seq, f.syncedSeq != f.seq
}

// NoteSynced records that Sync is about to acknowledge the records up to seq from the journal.
func (f *File) NoteSynced(seq uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.syncedSeq = max(f.syncedSeq, seq)
}

// HasSyncedData reports whether Sync has acknowledged any of the unpublished changes.
func (f *File) HasSyncedData() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.hasRecordUpToLocked(f.syncedSeq)
}

// NoteRemoved records that this node has taken the file's last name.
func (f *File) NoteRemoved() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.removed = true
}

// IsRemoved reports whether NoteRemoved was called.
func (f *File) IsRemoved() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.removed
}
