package dirty

import (
	"bytes"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/manifest"
)

// Recovery says whether a file's unpublished writes may be flushed.
type Recovery uint8

// The states of recovery.
const (
	Publishable Recovery = iota
	// Replaying means that an earlier process has made the writes, and they are yet to be compared with the hub's file.
	Replaying
	// Restored means that the hub has gone back in time. The file may be gone there, and its versions may stand for other content.
	Restored
	// Abandoned means that the replay has failed. The writes stay in the journal for the next process.
	Abandoned
)

// Recovery returns the file's state of recovery.
func (f *File) Recovery() Recovery {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.recovery
}

// FromJournal returns a file whose whole state comes from the journal, for an inode that the hub may not have yet. u must
// have a Note.
func FromJournal(u *Recovered, batch int64, now fabric.Instant) *File {
	iver := max(u.Base, u.Note.Iver)
	f := &File{Ino: u.Ino, batch: batch, iver: iver, hubIver: iver}
	f.recoverLocked(u, u.Note.Content, now)
	return f
}

// BeginReplay applies recovered writes over the hub's content. The file is Replaying until EndReplay, AbandonReplay or Discard.
func (f *File) BeginReplay(u *Recovered, now fabric.Instant) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.recoverLocked(u, f.base, now)
	f.urgent = true
	f.recovery = Replaying
}

// UseNotedBase puts the content of their note under recovered writes, or an empty file if they have no note. restored says that
// the hub may have lost that content.
func (f *File) UseNotedBase(u *Recovered, restored bool, now fabric.Instant) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if u.Note == nil {
		f.recoverLocked(u, namespace.Content{}, now)
		f.baseState = baseUnknown
		return
	}
	f.recoverLocked(u, u.Note.Content, now)
	if restored {
		f.baseState = baseMayBeLost
	}
}

// recoverLocked makes the recovered writes the only changes of the file, over the given content.
func (f *File) recoverLocked(u *Recovered, base namespace.Content, now fabric.Instant) {
	f.base = base
	f.size = base.Size
	f.overlay = nil
	f.records = nil
	f.localChanges = 0
	f.cutSeq = 0
	f.syncedSeq = u.SyncedSeq
	if u.Note != nil {
		f.identity = u.Note.Identity
	}
	for i := range u.Records {
		f.applyLocked(&u.Records[i], u.Places[i], now)
	}
}

// EndReplay allows the recovered writes to be flushed, unless the hub has been restored meanwhile.
func (f *File) EndReplay() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.recovery == Replaying {
		f.recovery = Publishable
	}
}

// AbandonReplay stops the file's flushes for good.
func (f *File) AbandonReplay() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.recovery = Abandoned
}

// NoteRestore stops the file's flushes until Reconcile or Discard.
func (f *File) NoteRestore() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.recovery != Abandoned {
		f.recovery = Restored
	}
	f.baseState = max(f.baseState, baseMayBeLost)
	f.lostIver = f.hubIver
}

// Truncates reports whether an unpublished change cuts off content that the hub has. That change has followed its writer's closed
// files, which a restore may have taken away. So it must not outlive a restore, or a marker such as "latest" could name a lost file.
func (f *File) Truncates() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.truncatesLocked()
}

func (f *File) truncatesLocked() bool { return f.hasRecordUpToLocked(f.cutSeq) }

// Reconcile allows flushes again if the restored hub has the very file and content that the writes were made over, unless
// the file Truncates. It reports whether it has allowed them.
func (f *File) Reconcile(h *chunk.Hasher, there *namespace.Inode) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	isSameFile := there.Ino != 0 && !CreatedAfter(&there.Attr, f.ctime)
	// The node's own renames have raised the version too. Another node's truncation would show in the mtime.
	isRaisedByOwnChanges := there.Iver > f.iver && there.Iver <= f.lostIver && there.Mtime <= f.ctime
	isKnownVersion := there.Iver == f.iver || isRaisedByOwnChanges
	if !isSameFile || !isKnownVersion || !SameContent(h, &there.Content, &f.base) {
		return false
	}
	if f.truncatesLocked() {
		return false
	}
	f.recovery = Publishable
	f.hubIver = there.Iver
	f.urgent = true
	return true
}

// CreatedAfter reports whether an inode was created after the last write to its number. It is then another file: a
// hub that was rolled back has given the number out again.
func CreatedAfter(a *fabric.Attr, written fabric.Time) bool { return written != 0 && a.Btime > written }

// HasBase reports whether the unpublished writes lie over the given content.
func (f *File) HasBase(h *chunk.Hasher, c *namespace.Content) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return SameContent(h, c, &f.base)
}

// SameContent compares two contents. It recognizes inline data that the hub has since moved into a pack.
func SameContent(h *chunk.Hasher, a, b *namespace.Content) bool {
	if len(b.Inline) > 0 {
		a, b = b, a
	}
	if len(a.Inline) > 0 && a.Size == b.Size && !b.Root.IsZero() {
		_, root := manifest.Single(h, a.Inline)
		return root.Ref == b.Root
	}
	isSameManifest := a.Size == b.Size && a.Root == b.Root
	isSameForm := (a.Inline == nil) == (b.Inline == nil)
	return isSameManifest && isSameForm && bytes.Equal(a.Inline, b.Inline)
}

// SetParking says whether the content is being parked or may be. Writers wait meanwhile.
func (f *File) SetParking(parking bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.parking = parking
}

// Parking returns what SetParking has last said. f may be nil.
func (f *File) Parking() bool {
	if f == nil {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.parking
}

// Remains describes a file that is being parked.
type Remains struct {
	Iver        uint64 // of its base
	Mtime       fabric.Time
	BaseUnknown bool
}

// Remains returns what a parked copy needs besides content and identity.
func (f *File) Remains() Remains {
	f.mu.Lock()
	defer f.mu.Unlock()
	return Remains{f.iver, f.mtime, f.baseState == baseUnknown}
}
