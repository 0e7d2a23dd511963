package pending

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/storage/chunk"
)

// Files has the files with unpublished writes. A file enters with a write or a replay, and leaves only when all of its writes are
// published, parked or discarded.
type Files struct {
	*node
	hasher *chunk.Hasher

	unpublished map[fabric.Ino]*names.Inode // the File of each is not nil
	unloaded    map[fabric.Ino]*dirty.File  // recovered files that replayed ops promise
	publishes   env.Counts[fabric.Ino]      // in flight
	promises    env.Counts[fabric.Ino]      // likewise
}

// Has reports whether a file has unpublished writes that the hub is still to get.
func (fs *Files) Has(ino fabric.Ino) bool { return fs.unpublished[ino] != nil }

// All returns the files with unpublished writes, in any order.
func (fs *Files) All() []*dirty.File {
	all := make([]*dirty.File, 0, len(fs.unpublished))
	for _, n := range fs.unpublished {
		all = append(all, n.File)
	}
	return all
}

// Ensure returns an inode's write state, and creates it if there is none.
func (fs *Files) Ensure(n *names.Inode) *dirty.File {
	if n.File == nil {
		n.File = dirty.New(n.Ino, n.State(), int64(fs.cfg.UploadBatch))
	}
	return n.File
}

// HoldsW reports whether a file is wholly cached under W.
func (fs *Files) HoldsW(ino fabric.Ino) bool {
	return fs.names.Known(ino).IsWhole() && fs.names.Valid(ino, rights.W)
}

// WritersWait reports whether an inode is being recalled or parked, or has a deferred op that the journal lacks.
func (fs *Files) WritersWait(ino fabric.Ino) bool {
	n := fs.names.Known(ino)
	isParking := n != nil && n.File.Parking()
	return isParking || fs.sess.Rights.Recalled(ino) || fs.UnjournaledOp(ino) != nil
}

// UnjournaledOp returns the deferred op on an inode that the journal lacks, or nil.
func (fs *Files) UnjournaledOp(ino fabric.Ino) oplog.Point {
	seq := fs.ops.Unjournaled()
	if seq == 0 || fs.ops.LastOf(ino) != seq {
		return nil
	}
	return oplog.Point{seq}
}

// WriteBasis is what a new change of a file builds on.
type WriteBasis struct {
	Attr     fabric.Attr // with the unpublished changes
	Iver     uint64      // at the hub
	Now      fabric.Time // later than the file's last change
	LockedIn uint32      // as in journal.Record
}

// BeginWrite reports whether a user may still change a file. Unlike a new writer, this one need not wait for a recall.
func (fs *Files) BeginWrite(f *dirty.File, uid uint32, j *jobs.Job) (b WriteBasis, ok bool) {
	n := fs.names.Known(f.Ino)
	isHeld := n.IsValid() && n.File == f && fs.names.Valid(f.Ino, rights.W)
	if !isHeld || f.Parking() || fs.UnjournaledOp(f.Ino) != nil {
		return b, false
	}
	b = WriteBasis{Attr: n.State().Attr, Iver: n.State().Iver, LockedIn: fs.lockTag(uid, j)}
	f.OverlayAttr(&b.Attr)
	b.Now = max(fs.clock.Next(), b.Attr.Ctime+1)
	return b, true
}

// FinishWrite applies a change that BeginWrite has allowed, and returns the new attributes. due means that the file should be
// flushed now.
func (fs *Files) FinishWrite(f *dirty.File, w *dirty.Write) (after fabric.Attr, due bool) {
	n := fs.names.Known(f.Ino) // f.Writing keeps it from being evicted
	first, due := f.Add(w, fs.env.Now())
	if first {
		fs.PrepareNote(f)
	}
	fs.unpublished[f.Ino] = n
	after = n.State().Attr
	f.OverlayAttr(&after)
	return after, due
}

// PrepareNote brings a file's identity up to date, and prepares the note that tells a replay about it and about its base.
func (fs *Files) PrepareNote(f *dirty.File) {
	fs.identify(f)
	f.PrepareNote(fs.env.History.Load())
}

// PrepareNextNote is PrepareNote for the writes that a published snapshot leaves. a is the hub's reply.
func (fs *Files) PrepareNextNote(f *dirty.File, p *dirty.Snapshot, a *fabric.Attr) {
	if newest, _ := f.Newest(); newest.Seq > p.Seq {
		fs.identify(f)
		f.PrepareNextNote(p, a, fs.env.History.Load())
	}
}

func (fs *Files) identify(f *dirty.File) {
	id := dirty.Identity{Path: fs.names.LastPath(f.Ino)}
	if n := fs.names.Known(f.Ino); n.IsValid() {
		id.Access = dirty.Access{UID: n.State().UID, GID: n.State().GID, Mode: n.State().Mode}
	}
	f.Identify(id)
}

// Discard drops a file's unpublished changes. The caller must free their records.
func (fs *Files) Discard(f *dirty.File) dirty.Discarded {
	if n := fs.unpublished[f.Ino]; n != nil && n.File == f {
		delete(fs.unpublished, f.Ino)
	}
	return f.Discard()
}

// DiscardGone is Discard for an inode that nobody can read any more, whether or not it was written.
func (fs *Files) DiscardGone(n *names.Inode) dirty.Discarded {
	delete(fs.unpublished, n.Ino)
	return n.File.Discard()
}

// NoteRemoved records that this node has taken a file's last name. A round may still upload the file.
func (fs *Files) NoteRemoved(ino fabric.Ino) {
	fs.closed.Remove(ino)
	if n := fs.unpublished[ino]; n != nil {
		n.File.NoteRemoved()
	}
}
