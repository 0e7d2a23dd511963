package changes

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
)

// EnterJobDirs records in which directories the caller's job is about to make a change, and refuses it if the job is stopped.
func (d *Sender) EnterJobDirs(by meta.Caller, op namespace.Op) error {
	if isMkdir(op) { // see NoteJobChange
		return d.Jobs.Enter(by.Job)
	}
	dirs := make([]fabric.Ino, 0, 2)
	for _, e := range namespace.FootprintOf(op).Entries {
		dirs = append(dirs, e.Dir)
	}
	if err := d.Jobs.Enter(by.Job, dirs...); err != nil {
		return err
	}
	if removal, ok := op.(*namespace.Remove); ok {
		return d.Jobs.CheckRemoval(by.Job, jobs.Name{Dir: removal.Dir, Name: removal.Name})
	}
	return nil
}

// NoteJobChange records a change that the caller's job has made. Unrelated jobs often make their directories side by side, so a
// job works in a directory that it makes, and not in its parent.
func (d *Sender) NoteJobChange(by meta.Caller, op namespace.Op, r *namespace.OpResult) {
	if isMkdir(op) {
		d.Jobs.Made(by.Job, r.Attr.Ino)
	}
	_, creates := op.(*namespace.Make)
	_, removes := op.(*namespace.Remove)
	if entries := namespace.FootprintOf(op).Entries; len(entries) > 0 && !removes {
		added := entries[len(entries)-1]
		d.Jobs.NoteNewName(by.Job, jobs.Name{Dir: added.Dir, Name: added.Name}, creates)
	}
	d.Jobs.NoteParent(by.Job, r.Dir.After.Ino, r.Dir.After.Parent)
	d.Jobs.Witness(by.Job, &r.Dir.After)
	if r.Lost.Nlink == 0 { // also if the change has unlinked nothing; Removed ignores the inode 0
		d.Jobs.Removed(r.Lost.Ino)
	}
}

func isMkdir(op namespace.Op) bool {
	m, ok := op.(*namespace.Make)
	return ok && m.Spec.Type == fabric.TypeDir
}
