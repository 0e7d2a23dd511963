package pending

import (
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
