package spoke

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
)

// file is a file that was written here: what of it is not at the hub. It exists from the first
// write on, as long as its inode is known here.
type file struct {
	s   *Spoke
	ino fabric.Ino

	// Locks, in the order they are taken: flush, writing, Spoke.mu, mu.
	flush   latch        // one flush at a time
	writing latch        // one record at a time; held while it is appended to the journal
	sent    atomic.Int64 // bytes that the flush under way has uploaded
	wanted  atomic.Int32 // callers who wait for the flush under way

	mu     sync.Mutex // guards what follows; never held across I/O
	base   namespace.Content
	iver   uint64 // of base
	over   content.Overlay
	size   int64
	mtime  fabric.Time
	ctime  fabric.Time        // of the last local change
	atime  fabric.Time        // set here and not published; 0: not
	local  uint64             // changes since base
	out    *namespace.Publish // on its way to the hub, and not seen to have come there
	seen   uint64             // the hub's iver up to which ctime counts its changes
	kill   bool               // setuid and setgid go with the next publish
	killed uint64             // seq of the newest record that asks for that
	dirty  bool
	seq    uint64         // of the newest record
	places []record       // records not done
	since  fabric.Instant // when it became dirty
	urgent bool           // closed or synced: flush without lingering
	// unsettled: the last run wrote it, and it is not decided yet whether that may be published.
	unsettled bool
	adrift    bool       // the hub came out of a backup, and it is not decided what becomes of this
	whole     bool       // the hub may not have what base names: upload all
	tree      fabric.Ino // whose quota it counts for
	owes      int64      // credit of the tree that its unpublished writes take, in bytes
	fenced    bool       // written under a lock that was lost: to be parked (A36)
	promised  uint64     // seq of the newest record that Sync has acknowledged from the journal (A26)
}

// record is a journal record that is not done.
type record struct {
	seq   uint64
	place journal.Place
}

// newFile begins to write an inode; mu of the Spoke is held.
func (s *Spoke) newFile(n *inode) *file {
	f := &file{s: s, ino: n.ino}
	f.base, f.iver, f.seen = n.state.Content, n.state.Iver, n.state.Iver
	f.size, f.mtime = n.state.Size, n.state.Mtime
	n.file = f
	return f
}

// settle returns when no write that passed its check of W is still on its way to the journal.
func (f *file) settle() {
	f.writing.Lock()
	defer f.writing.Unlock()
}

// idle says whether nothing of the file is unpublished.
func (f *file) idle() bool {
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
	f.passedLocked(&state.Attr)
	if f.dirty || state.Iver < f.iver {
		return
	}
	f.base, f.iver, f.size, f.mtime, f.local = state.Content, state.Iver, state.Size, state.Mtime, 0
}

// overlayAttr puts what is unpublished into the attributes.
func (f *file) overlayAttr(a *fabric.Attr) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.overlayLocked(a)
}

// passed takes note of a change at the hub, which has the attributes a now: what is shown with the
// unpublished writes over it moves too (A37).
func (f *file) passed(a *fabric.Attr) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.passedLocked(a)
}

func (f *file) passedLocked(a *fabric.Attr) {
	if a.Iver <= f.seen {
		return
	}
	changes := a.Iver - f.seen
	f.seen = a.Iver
	if !f.dirty {
		return
	}
	if o := f.out; o != nil && a.Mtime == o.Mtime && changes >= o.Changes {
		f.out = nil // the publish is done, though its answer is still on its way
		f.local -= o.Changes
		changes -= o.Changes
		if f.local == 0 {
			f.ctime = a.Ctime
			return
		}
	}
	if changes > 0 {
		f.ctime = max(f.ctime, a.Ctime) + 1 // later than the hub's, which others may have seen
	}
}

func (f *file) overlayLocked(a *fabric.Attr) {
	if !f.dirty {
		return
	}
	a.Size, a.Mtime = f.size, f.mtime
	a.Ctime = max(a.Ctime, f.ctime)
	if f.atime != 0 {
		a.Atime = f.atime
	}
	a.Iver += f.local
	a.Used = max(a.Used, min(f.size, a.Used+f.written()))
	if f.kill {
		a.Mode &^= fabric.ModeSetuid
		if a.Mode&0o010 != 0 {
			a.Mode &^= fabric.ModeSetgid
		}
	}
}

// written is the bytes of data in the overlay.
func (f *file) written() (n int64) {
	for i := range f.over {
		if !f.over[i].Hole {
			n += f.over[i].Len
		}
	}
	return n
}

// left is how many bytes a flush has to upload yet, at least 1: the publish is to come.
func (f *file) left() int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.base.Root.External() {
		return max(1, f.size-f.sent.Load())
	}
	return max(1, f.written()-f.sent.Load())
}

// snapshot gives the file's content now. Its journal records live until the next publish.
func (f *file) snapshot() content.Version {
	f.mu.Lock()
	defer f.mu.Unlock()
	return content.Version{Base: f.base, Over: slices.Clone(f.over), Size: f.size, Whole: f.whole}
}

// apply lays a record that is in the journal over the file. writing and mu are held.
func (f *file) apply(r journal.Record, place journal.Place, seq uint64) {
	f.seq = seq
	f.places = append(f.places, record{seq, place})
	switch r.Type {
	case journal.Write:
		f.over.Put(content.Piece{Off: r.Off, Len: r.Len, Place: place, Seq: seq})
		f.size = max(f.size, r.Off+r.Len)
	case journal.Punch:
		f.over.Put(content.Piece{Off: r.Off, Len: r.Len, Hole: true, Seq: seq})
	case journal.Truncate:
		// What is cut off must not show again if the file grows.
		if end := max(f.size, f.base.Size); r.Off < end {
			f.over.Put(content.Piece{Off: r.Off, Len: end - r.Off, Hole: true, Seq: seq})
		}
		f.size = r.Off
	}
	f.mtime = r.At
	f.local++
	if !f.dirty {
		f.dirty = true
		f.since = f.s.deps.Boot()
	}
}

// lingered says whether the file should be flushed at now. named: it has no steps to wait for.
func (f *file) lingered(now fabric.Instant, linger time.Duration, named bool) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.dirty && !f.adrift && !f.unsettled && (f.urgent && named || now.Sub(f.since) >= linger)
}

// inline says whether the file's content travels in its publish.
func (f *file) inline() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.size <= fabric.MaxInline
}
