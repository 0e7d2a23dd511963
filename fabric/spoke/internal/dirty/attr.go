package dirty

import (
	"cmp"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// Rebase adopts the hub's state if the file is clean.
func (f *File) Rebase(state *namespace.Inode) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if state.Partial {
		return
	}
	f.noteHubChangeLocked(&state.Attr)
	if f.dirty || state.Iver < f.iver {
		return
	}
	f.base = state.Content
	f.iver = state.Iver
	f.size = state.Size
	f.mtime = state.Mtime
	f.localChanges = 0
}

// ForgetVersion makes a clean file adopt whichever state the hub gives next.
func (f *File) ForgetVersion() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.dirty {
		f.iver = 0
		f.hubIver = 0
	}
}

// NoteHubChange records that the file's attributes at the hub are now a. The ctime shown with the unpublished writes
// must advance too.
func (f *File) NoteHubChange(a *fabric.Attr) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.noteHubChangeLocked(a)
}

func (f *File) noteHubChangeLocked(a *fabric.Attr) {
	if a.Iver <= f.hubIver {
		return
	}
	changes := a.Iver - f.hubIver
	f.hubIver = a.Iver
	if !f.dirty {
		return
	}
	if o := f.publishing; o != nil && a.Mtime == o.Mtime && changes >= o.Changes {
		f.publishing = nil // the publish was applied, although its reply is still in flight
		f.localChanges -= o.Changes
		changes -= o.Changes
	}
	if f.localChanges == 0 { // the hub has them all, so no publish will add to its ctime
		f.ctime = a.Ctime
	} else if changes > 0 {
		f.ctime = max(f.ctime, a.Ctime) + 1 // later than the hub's, which others may have seen
	}
}

// OverlayAttr applies the unpublished changes to a.
func (f *File) OverlayAttr(a *fabric.Attr) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.dirty {
		return
	}
	a.Size = f.size
	a.Mtime = f.mtime
	a.Ctime = max(a.Ctime, f.ctime)
	a.Atime = cmp.Or(f.atime, a.Atime)
	a.Iver += f.localChanges
	a.Used = max(a.Used, min(f.size, a.Used+f.writtenLocked()))
	if f.killPriv {
		a.Mode &^= fabric.ModeSetuid
		if a.Mode&0o010 != 0 {
			a.Mode &^= fabric.ModeSetgid
		}
	}
}

// SetMtime lets a time that was set at the hub win over that of the unpublished writes.
func (f *File) SetMtime(t fabric.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mtime = t
}

// TimeBits are the bits of a SetAttr that set a time.
const TimeBits = fabric.SetAtime | fabric.SetMtime | fabric.SetAtimeNow | fabric.SetMtimeNow

// PublishWouldUndo reports whether a pending publish would undo a SetAttr sent now, because a publish sets times and
// may clear setuid and setgid. f may be nil.
func (f *File) PublishWouldUndo(set fabric.SetBits) bool {
	if f == nil {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	undoesTimes := set&TimeBits != 0
	undoesMode := set&fabric.SetMode != 0 && f.killPriv
	return f.dirty && (undoesTimes || undoesMode)
}
