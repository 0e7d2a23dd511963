package jobs

import "github.com/spokefs/spokefs/fabric"

// refusal is the hub's latest refusal to let a job remove or replace a file, because a silent node may have files of the same save.
// The hub decides that each time, so the record serves only the status.
type refusal struct {
	dir fabric.Ino
	at  fabric.Instant
}

func (r *refusal) lasts(now fabric.Instant) bool { return r != nil && now.Sub(r.at) < saveMargin }

// NoteRefusedRemoval records that the hub has not let a job remove or replace a file in a directory.
func (t *Table) NoteRefusedRemoval(j *Job, dir fabric.Ino) {
	t.mu.Lock()
	defer t.mu.Unlock()
	j.refusal = &refusal{dir, t.env.Now()}
}

// NoteRemoval records that the hub has let a job remove or replace a file in a directory.
func (t *Table) NoteRemoval(j *Job, dir fabric.Ino) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if j.refusal != nil && j.refusal.dir == dir {
		j.refusal = nil
	}
}
