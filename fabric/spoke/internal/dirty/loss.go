package dirty

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
)

// Loss says who loses a file's unpublished writes.
type Loss struct {
	Jobs  []*jobs.Job // the known ones that have written them
	Owner uint32
	Since fabric.Instant // when the oldest was written
}

// maxJobs limits the jobs that a file remembers. A script starts a new one for each line that it appends.
const maxJobs = 64

// noteJobLocked records who has made a write. j may be nil.
func (f *File) noteJobLocked(j *jobs.Job) {
	if len(f.records) == 1 {
		f.jobs = nil
		f.lost, f.discarded = false, false
	}
	if j != nil && !slices.Contains(f.jobs, j) {
		f.jobs = append(f.jobs[max(0, len(f.jobs)+1-maxJobs):], j)
	}
}

// Lose records that the unpublished writes will not be published in their place. news is false if it has been called for them
// before. f may be nil.
func (f *File) Lose() (loss Loss, news bool) {
	if f == nil {
		return loss, false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	news = !f.lost
	f.lost = true
	return Loss{Jobs: slices.Clone(f.jobs), Owner: f.identity.Access.UID, Since: f.dirtySince}, news
}

// WasGivenUp reports whether the latest writes have been lost, and then parked or dropped.
func (f *File) WasGivenUp() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.lost && f.discarded
}
