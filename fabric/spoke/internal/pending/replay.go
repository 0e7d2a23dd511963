package pending

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/dirty"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

// RecoverOps queues the deferred ops of an earlier process, and returns the versions that they wait for. files has its unpublished
// writes. The hub may not have the inodes of the files that the ops follow. So the node takes their state from the journal alone,
// and the hub compares their versions, as it does after a lost session.
func (cs *Changes) RecoverOps(ops []oplog.Op, files map[fabric.Ino]*dirty.Recovered) (loaded []order.Version) {
	for _, p := range ops {
		p.Since = cs.env.Now()
		cs.ops.Recover(p)
	}
	cs.losses.inheritOps()
	for p := range cs.ops.From(0) {
		for _, v := range p.Rule.Follows {
			u := files[v.Ino]
			isInJournal := u != nil && u.Records[0].Seq <= v.Seq
			if p.Skip || !isInJournal || cs.files.Has(v.Ino) {
				continue
			}
			f := dirty.FromJournal(u, int64(cs.cfg.UploadBatch), cs.env.Now())
			if !p.Rule.Waits() {
				cs.files.unloaded[v.Ino] = f
				continue
			}
			cs.files.adopt(f)
			delete(cs.files.unloaded, v.Ino)
			loaded = append(loaded, order.Version{Ino: v.Ino, Seq: u.Records[len(u.Records)-1].Seq})
		}
	}
	return loaded
}

// LeaveToBackground lets the node serve while recovered ops and their files wait for uploads, as it does after a lost session. It
// loads the other files that those ops touch, and returns all unpublished files. followed is the result of RecoverOps.
//
// ok is false, and nothing has changed, if an op or a file needs the replay: it waits for no upload, relies on dirty markers, or
// has no known base.
func (cs *Changes) LeaveToBackground(
	files map[fabric.Ino]*dirty.Recovered, followed []order.Version, hasBase func(*dirty.Recovered) bool,
) (loaded []fabric.Ino, ok bool) {
	for p := range cs.ops.From(0) {
		reliesOnMarkers := p.Marked || p.Rule.UndoLog != 0
		holdsUpAllWriters := p.Rule.Queue == 0
		if !p.Hindered() || reliesOnMarkers || holdsUpAllWriters {
			return nil, false
		}
	}
	var touched []*dirty.Recovered
	for ino := range cs.ops.Inodes() {
		if u := files[ino]; u != nil && !slices.ContainsFunc(followed, func(v order.Version) bool { return v.Ino == ino }) {
			touched = append(touched, u)
		}
	}
	if slices.ContainsFunc(touched, func(u *dirty.Recovered) bool { return !hasBase(u) }) {
		return nil, false
	}
	for _, u := range touched {
		cs.files.adopt(dirty.FromJournal(u, int64(cs.cfg.UploadBatch), cs.env.Now()))
	}
	cs.files.ForgetUnloaded()
	cs.sess.inheritedW = map[fabric.Ino]bool{}
	for ino := range cs.ops.Inodes() {
		cs.sess.inheritedW[ino] = true
	}
	for p := range cs.ops.From(0) {
		cs.closed.RecoverOp(p.Rule.Queue, p.Seq())
	}
	for ino, n := range cs.files.unpublished {
		cs.sess.inheritedW[ino] = true
		loaded = append(loaded, ino)
		if v, unpublished := n.File.Newest(); unpublished {
			cs.closed.Recover(files[ino].Note.Access.UID, v)
		}
	}
	return loaded, true
}

// HasInheritedChanges reports whether the hub lacks changes of an inode that an earlier process has made under W. The hub may still
// count that W for the session, although this process has never had it.
func (cs *Changes) HasInheritedChanges(ss *Session, ino fabric.Ino) bool {
	return ss.inheritedW[ino] && (cs.hasOps(ino) || cs.files.Has(ino))
}

// ForgetUnloaded records that the hub has the ops of RecoverOps.
func (fs *Files) ForgetUnloaded() { clear(fs.unloaded) }

// Load makes recovered writes the unpublished ones of a file.
func (fs *Files) Load(f *dirty.File, u *dirty.Recovered) {
	f.BeginReplay(u, fs.env.Now())
	fs.adopt(f)
	fs.EndReplay(f.Ino)
}

func (fs *Files) adopt(f *dirty.File) {
	n := fs.names.Ensure(f.Ino)
	n.File = f
	fs.unpublished[f.Ino] = n
}

// EndReplay allows a marker of an earlier process to be cleared once its file is clean.
func (fs *Files) EndReplay(ino fabric.Ino) {
	if fs.markers.MayHave(ino) {
		fs.markers.EndReplay(ino)
		fs.ops.Wake()
	}
}
