package hubnode

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage/backup"
)

// describeGroups returns the Raft groups as this node sees them.
func (ms *membership) describeGroups() (all []admin.Group) {
	groups := ms.groups()
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		g, d := groups[name], admin.Group{Name: name}
		d.Term, d.Leading, _ = g.log.Leading()
		if id := g.log.Leader().ID; id != "" {
			d.Leader = cmp.Or(ms.nameOf(id), id)
		}
		voters, _ := g.log.Voters()
		d.Voters, d.Applied = len(voters), g.state.Applied()
		all = append(all, d)
	}
	return all
}

func countHeld(v kv.View) (n int) {
	for d := range namespace.DirtyMarks(v) {
		if d.Held {
			n++
		}
	}
	return n
}

// AdmittedSpokes returns the spokes that are not revoked, according to this node's replica.
func (d *directory) AdmittedSpokes() (names []string) {
	v, done := d.system.state.View()
	defer done()
	for s := range system.Spokes(v) {
		if !s.Revoked {
			names = append(names, s.Name)
		}
	}
	return names
}

// backupRecord is what this node has learned about backups. It spares the status a request to the bucket.
type backupRecord struct {
	mu      sync.Mutex // guards the fields below
	last    time.Time
	failure string
}

// saw records that backups exist. A newer one than was known ends a failure: another node may have made it.
func (r *backupRecord) saw(names ...string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range names {
		if at, _ := backup.TimeOf(name); at.After(r.last) {
			r.last, r.failure = at, ""
		}
	}
}

// attempted records the outcome of a backup.
func (r *backupRecord) attempted(name string, err error) {
	r.saw(name)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failure = ""; err != nil {
		r.failure = err.Error()
	}
}

func (r *backupRecord) status(every time.Duration) *admin.BackupStatus {
	r.mu.Lock()
	defer r.mu.Unlock()
	return &admin.BackupStatus{Last: r.last, Every: every, Error: r.failure}
}
