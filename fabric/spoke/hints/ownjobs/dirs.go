package ownjobs

import (
	"sync"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/recent"
)

// rememberedJobs is how many of the latest jobs Dirs keeps at least.
const rememberedJobs = 4096

// Dirs remembers the directory of each job's latest plan. The zero value is ready for use.
type Dirs struct {
	mu    sync.Mutex
	byJob *recent.Map[string, fabric.Ino] // a pointer keeps the released node.Process comparable
}

// Note records the directory of a plan. job ends in its reader's Tag.
func (d *Dirs) Note(job string, dir fabric.Ino) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.byJob == nil {
		d.byJob = &recent.Map[string, fabric.Ino]{Limit: rememberedJobs}
	}
	d.byJob.Put(job, dir)
}

func (d *Dirs) of(jobs []string) (dirs []fabric.Ino) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.byJob == nil {
		return nil
	}
	for _, job := range jobs {
		if dir := d.byJob.Get(job); dir != 0 {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}
