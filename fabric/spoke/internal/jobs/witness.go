package jobs

import "github.com/spokefs/spokefs/fabric"

// A hub that goes back in time loses the newest changes. If it still has a job's last change of names and its last write, the
// job has lost nothing.

// Witness is an inode, and the ctime that a job's change has given it.
type Witness struct {
	Ino   fabric.Ino
	Ctime fabric.Time
	IsDir bool
}

// Witness records a job's change of a directory or a file. a is that inode after the change.
func (t *Table) Witness(j *Job, a *fabric.Attr) {
	if j == nil || a.Ino == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	j = j.current()
	if a.Type == fabric.TypeDir {
		j.last[0] = Witness{a.Ino, a.Ctime, true}
	} else {
		j.last[1] = Witness{a.Ino, a.Ctime, false}
	}
}

// Removed records that this node has removed an inode, which the hub therefore need not have. ino may be 0.
func (t *Table) Removed(ino fabric.Ino) {
	if ino == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, j := range t.jobs {
		for i := range j.last {
			if j.last[i].Ino == ino {
				j.last[i] = Witness{}
			}
		}
	}
}

// Witnesses returns the witnesses of all jobs.
func (t *Table) Witnesses() map[Witness][]*Job {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := map[Witness][]*Job{}
	for _, j := range t.jobs {
		for _, w := range j.last {
			if w.Ino != 0 {
				all[w] = append(all[w], j)
			}
		}
	}
	return all
}

// IsIn reports whether a restored hub certainly has the change. a is the inode there, and lastHeard the latest time at which the
// node heard from the lost hub. A change after that hides what the inode was restored to.
func (w Witness) IsIn(a *fabric.Attr, lastHeard fabric.Time) bool {
	return a.Ino == w.Ino && a.Ctime >= w.Ctime && a.Ctime <= max(w.Ctime, lastHeard)
}
