package spoke

import (
	"bytes"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/manifest"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
)

// file is a file that was written here: what of it is not at the hub. It exists from the first
// write on, as long as its inode is known here.
type file struct {
	s   *Spoke
	ino fabric.Ino

	// Locks, in the order they are taken: flush, writing, Spoke.mu, mu.
	flush    latch        // one flush at a time
	writing  latch        // one record at a time; held while it is appended to the journal
	uploaded atomic.Int64 // bytes that the flush under way has uploaded
	waiters  atomic.Int32 // callers who wait for the flush under way

	mu           sync.Mutex // guards what follows; never held across I/O
	base         namespace.Content
	iver         uint64 // of base
	overlay      content.Overlay
	size         int64
	mtime        fabric.Time
	ctime        fabric.Time        // of the last local change
	atime        fabric.Time        // set here and not published; 0: not
	localChanges uint64             // changes since base
	publishing   *namespace.Publish // on its way to the hub, and not seen to have come there
	hubIver      uint64             // the hub's iver up to which ctime counts its changes
	killPriv     bool               // setuid and setgid go with the next publish
	killPrivSeq  uint64             // seq of the newest record that asks for that
	dirty        bool
	seq          uint64         // of the newest record
	records      []record       // records not done
	dirtySince   fabric.Instant // when it became dirty
	urgent       bool           // closed or synced: flush without lingering
	// replaying: the last run wrote it, and it is not decided yet whether that may be published.
	replaying      bool
	needsReconcile bool       // the hub came out of a backup, and it is not decided what becomes of this
	uploadAll      bool       // the hub may not have what base names: upload all
	tree           fabric.Ino // whose quota it counts for
	quotaPending   int64      // credit of the tree that its unpublished writes take, in bytes
	lockLost       bool       // written under a lock that was lost: to be parked (A36)
	syncedSeq      uint64     // seq of the newest record that Sync has acknowledged from the journal (A26)
}

// record is a journal record that is not done.
type record struct {
	seq   uint64
	place journal.Place
}

// newFileLocked begins to write an inode; mu of the Spoke is held.
func (s *Spoke) newFileLocked(n *inode) *file {
	f := &file{s: s, ino: n.ino}
	f.base, f.iver, f.hubIver = n.state.Content, n.state.Iver, n.state.Iver
	f.size, f.mtime = n.state.Size, n.state.Mtime
	n.file = f
	return f
}

// waitForWrites returns when no write that passed its check of W is still on its way to the journal.
func (f *file) waitForWrites() {
	f.writing.Lock()
	defer f.writing.Unlock()
}

// clean says whether nothing of the file is unpublished.
func (f *file) clean() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.dirty
}

// covers says whether the content here is that of a version at the hub, or a later one.
func (f *file) covers(iver uint64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.dirty || f.iver >= iver
}

// rebase takes the hub's state of a file that is clean here. Spoke.mu is held.
func (f *file) rebase(state *namespace.Inode) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if state.Partial {
		return
	}
	f.noteHubChangeLocked(&state.Attr)
	if f.dirty || state.Iver < f.iver {
		return
	}
	f.base, f.iver, f.size, f.mtime, f.localChanges = state.Content, state.Iver, state.Size, state.Mtime, 0
}

// overlayAttr puts what is unpublished into the attributes.
func (f *file) overlayAttr(a *fabric.Attr) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.overlayAttrLocked(a)
}

// noteHubChange takes note of a change at the hub, which has the attributes a now: what is shown with the
// unpublished writes over it moves too (A37).
func (f *file) noteHubChange(a *fabric.Attr) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.noteHubChangeLocked(a)
}

func (f *file) noteHubChangeLocked(a *fabric.Attr) {
	if a.Iver <= f.hubIver {
		return
	}
	changes := a.Iver - f.hubIver
	f.hubIver = a.Iver
	if !f.dirty {
		return
	}
	if o := f.publishing; o != nil && a.Mtime == o.Mtime && changes >= o.Changes {
		f.publishing = nil // the publish is done, though its answer is still on its way
		f.localChanges -= o.Changes
		changes -= o.Changes
		if f.localChanges == 0 {
			f.ctime = a.Ctime
			return
		}
	}
	if changes > 0 {
		f.ctime = max(f.ctime, a.Ctime) + 1 // later than the hub's, which others may have seen
	}
}

func (f *file) overlayAttrLocked(a *fabric.Attr) {
	if !f.dirty {
		return
	}
	a.Size, a.Mtime = f.size, f.mtime
	a.Ctime = max(a.Ctime, f.ctime)
	if f.atime != 0 {
		a.Atime = f.atime
	}
	a.Iver += f.localChanges
	a.Used = max(a.Used, min(f.size, a.Used+f.written()))
	if f.killPriv {
		a.Mode &^= fabric.ModeSetuid
		if a.Mode&0o010 != 0 {
			a.Mode &^= fabric.ModeSetgid
		}
	}
}

// written is the bytes of data in the overlay.
func (f *file) written() (n int64) {
	for i := range f.overlay {
		if !f.overlay[i].Hole {
			n += f.overlay[i].Len
		}
	}
	return n
}

// bytesLeft is how many bytes a flush has to upload yet, at least 1: the publish is to come.
func (f *file) bytesLeft() int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.base.Root.External() {
		return max(1, f.size-f.uploaded.Load())
	}
	return max(1, f.written()-f.uploaded.Load())
}

// snapshot gives the file's content now. Its journal records live until the next publish.
func (f *file) snapshot() content.Version {
	f.mu.Lock()
	defer f.mu.Unlock()
	return content.Version{Base: f.base, Over: slices.Clone(f.overlay), Size: f.size, Whole: f.uploadAll}
}

// applyLocked lays a record that is in the journal over the file. writing and mu are held.
func (f *file) applyLocked(r journal.Record, place journal.Place, seq uint64) {
	f.seq = seq
	f.records = append(f.records, record{seq, place})
	switch r.Type {
	case journal.Write:
		f.overlay.Put(content.Piece{Off: r.Off, Len: r.Len, Place: place, Seq: seq})
		f.size = max(f.size, r.Off+r.Len)
	case journal.Punch:
		f.overlay.Put(content.Piece{Off: r.Off, Len: r.Len, Hole: true, Seq: seq})
	case journal.Truncate:
		// What is cut off must not show again if the file grows.
		if end := max(f.size, f.base.Size); r.Off < end {
			f.overlay.Put(content.Piece{Off: r.Off, Len: end - r.Off, Hole: true, Seq: seq})
		}
		f.size = r.Off
	}
	f.mtime = r.At
	f.localChanges++
	if !f.dirty {
		f.dirty = true
		f.dirtySince = f.s.deps.Boot()
	}
}

// flushDue says whether the file should be flushed at now. named: it has no steps to wait for.
func (f *file) flushDue(now fabric.Instant, linger time.Duration, named bool) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.dirty && !f.needsReconcile && !f.replaying && (f.urgent && named || now.Sub(f.dirtySince) >= linger)
}

// inline says whether the file's content travels in its publish.
func (f *file) inline() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.size <= fabric.MaxInline
}

// discard forgets what is dirty of a file: nobody can ever read it, or it is elsewhere.
func (f *file) discard() {
	f.s.settleQuota(f, 0, 0)
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.records) > 0 { // a replay finds them as long as their segment is there
		f.s.journal.Append(journal.Record{Type: journal.Published, Ino: f.ino, Seq: f.seq}, nil)
	}
	for _, r := range f.records {
		f.s.journal.Done(r.place)
	}
	f.records, f.overlay, f.dirty = nil, nil, false
}

// hasSyncedData says whether some of what is not published was acknowledged.
func (f *file) hasSyncedData() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.records) > 0 && f.records[0].seq <= f.syncedSeq
}

func (f *file) endReplay() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.replaying = false
}

// baseChangedLocked says whether another has changed what a file's dirty writes are laid over, which happens when the
// session was lost (A27). mu is held.
func (s *Spoke) baseChangedLocked(f *file) bool {
	n := s.meta.inodes[f.ino]
	if n == nil || n.file != f || !n.stateValid || n.state.Partial {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return !s.sameContent(&n.state.Content, &f.base)
}

// sameContent also knows inline content after the hub has moved it into a pack (A49).
func (s *Spoke) sameContent(a, b *namespace.Content) bool {
	if len(b.Inline) > 0 {
		a, b = b, a
	}
	if len(a.Inline) > 0 && a.Size == b.Size && !b.Root.IsZero() {
		_, root := manifest.Single(s.hasher, a.Inline)
		return root.Ref == b.Root
	}
	return a.Size == b.Size && a.Root == b.Root && (a.Inline == nil) == (b.Inline == nil) && bytes.Equal(a.Inline, b.Inline)
}
