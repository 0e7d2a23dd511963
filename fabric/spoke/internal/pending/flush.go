package pending

import (
	"maps"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
)

// Due returns the files that the background should flush now, and the number of all dirty files.
func (fs *Files) Due() (due []*dirty.File, all int) {
	now := fs.env.Now()
	for ino, n := range fs.unpublished {
		if !n.File.Due(now, fs.cfg.Linger, fs.hasOps(ino)) {
			continue
		}
		leavesLinkToRound := !n.File.Inline() && fs.closed.Postpones(ino)
		if !leavesLinkToRound {
			due = append(due, n.File)
		}
	}
	return due, len(fs.unpublished)
}

// HurryAll ends the lingering of all files.
func (fs *Files) HurryAll() {
	for _, n := range fs.unpublished {
		n.File.Hurry()
	}
}

// atHub returns the record of a file if it says what the hub has now, and otherwise nil.
func (fs *Files) atHub(f *dirty.File) *names.Inode {
	if n := fs.names.Known(f.Ino); n.IsWhole() && n.File == f {
		return n
	}
	return nil
}

// Standing returns what the node knows of a file in a session. Its base can have changed after a lost session.
func (fs *Files) Standing(ss *Session, f *dirty.File) dirty.Standing {
	n := fs.atHub(f)
	baseChanged := n != nil && !f.HasBase(fs.hasher, &n.State().Content)
	return dirty.Standing{Session: ss.Tag, HoldsW: ss.Holds(f.Ino, rights.W), BaseChanged: baseChanged}
}

// WillBePublished reports whether a file's writes are to be published rather than parked.
func (fs *Files) WillBePublished(f *dirty.File) bool {
	return f.WillBePublished(fs.Standing(fs.sess, f))
}

// MustPark reports whether another node may have changed a dirty file, or have had its lock. With a marker it reports false,
// because the flush then asks the hub whether others could use the file.
func (fs *Files) MustPark(f *dirty.File) bool {
	return !fs.markers.MayHave(f.Ino) && f.InDoubt(fs.Standing(fs.sess, f))
}

// Applied returns a snapshot whose publish the hub has applied although no reply came, or nil, and the hub's attributes.
func (fs *Files) Applied(f *dirty.File) (*dirty.Snapshot, fabric.Attr) {
	n := fs.atHub(f)
	if n == nil {
		return nil, fabric.Attr{}
	}
	return f.Applied(fs.hasher, n.State()), n.State().Attr
}

// AppliedIn is Applied for an inode that the hub has just reported.
func (fs *Files) AppliedIn(f *dirty.File, there *namespace.Inode) *dirty.Snapshot {
	return f.Applied(fs.hasher, there)
}

// AdoptVersion makes the version of an inode the base of the next publish, if the refused snapshot has met nothing but changes of
// names and attributes. It reports whether it has done so. Where a deferred op may have promised the file, the hub's
// verdict stands, because the change may be an undo.
func (fs *Files) AdoptVersion(f *dirty.File, refused *dirty.Snapshot, there *namespace.Inode) bool {
	if there.Iver <= refused.Op.Base || fs.ops.MayHavePromised(f.Ino) || !f.IsUnwritten(fs.hasher, there) {
		return false
	}
	f.NoteHubChange(&there.Attr)
	return true
}

// MayGrow reports whether a flush may take in further writes, which needs W without a break since it began.
func (fs *Files) MayGrow(ss *Session, f *dirty.File, p *dirty.Snapshot) bool {
	standing := fs.Standing(ss, f)
	heldThroughout := ss == fs.sess && standing.HoldsW && !p.Op.Unheld
	return heldThroughout && !standing.BaseChanged
}

// TravelsWithOps reports whether a file's publish goes in a batch of deferred ops.
func (fs *Files) TravelsWithOps(ino fabric.Ino) bool {
	return fs.hasOps(ino) || fs.ops.FirstFollower(ino) != 0
}

// IsReadyForBatch reports whether a file needs no upload, and can be published together with its deferred ops.
func (fs *Files) IsReadyForBatch(ino fabric.Ino) bool {
	return fs.Has(ino) && fs.unpublished[ino].File.Inline() && fs.TravelsWithOps(ino)
}

// BeginPublish records a publish that is being sent. No op on the file is deferred until EndPublish.
func (fs *Files) BeginPublish(p *oplog.Publish) {
	p.Sent = true
	fs.publishes.Add(p.Op.Ino, 1)
}

// EndPublish ends a publish's time in flight.
func (fs *Files) EndPublish(p *oplog.Publish) {
	fs.publishes.Add(p.Op.Ino, -1)
	if fs.ops.FirstFollower(p.Op.Ino) != 0 {
		fs.ops.Wake()
	}
}

// IsPublishing reports whether a publish of a file is in flight.
func (fs *Files) IsPublishing(ino fabric.Ino) bool { return fs.publishes[ino] > 0 }

// Publishing returns the files for which IsPublishing is true, in ascending order.
func (fs *Files) Publishing() []fabric.Ino { return slices.Sorted(maps.Keys(fs.publishes)) }

// FinishFlush makes a snapshot that the hub has accepted the file's base, and returns the records that it has published. a is the
// hub's reply.
func (fs *Files) FinishFlush(f *dirty.File, p *dirty.Snapshot, a fabric.Attr) dirty.Released {
	published := f.FinishPublish(p, &a, fs.env.Now())
	fs.closed.Settle(f.Ino, p.Seq)
	if f.Clean() {
		delete(fs.unpublished, f.Ino)
	}
	if n := fs.names.Known(f.Ino); n.IsValid() && n.File == f {
		fs.names.StorePublished(n, a, p.Op.Content)
	}
	return published
}
