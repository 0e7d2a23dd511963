// Package jobs stops the jobs that have lost a change, so that they can neither write a marker nor remove an older checkpoint.
// See "Stopped jobs" in docs/design/write-order.md.
//
// The invariant: a job that was running at a loss, and has made the lost change or works in its directory as the same user,
// stays stopped until it ends. A job that began later is not affected.
package jobs

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/internal/base/caller"
	"github.com/spokefs/spokefs/internal/base/recent"
)

// Job is one process group, as one writer. A nil Job is a caller whose job is unknown, and is never stopped.
type Job struct {
	Writer order.Writer

	group   caller.Job
	stopped atomic.Bool

	// Table.mu guards the fields below.
	began      fabric.Instant // at the latest
	beganKnown bool
	dirs       []fabric.Ino // in which it has worked, the latest last
	changed    fabric.Instant
	last       [2]Witness // of its last change of names, and of its last write
}

// maxDirs limits the directories that the table remembers of a job, and maxLosses those in which something was lost.
const (
	maxDirs   = 256
	maxLosses = 4096
)

// ErrStopped is the answer to the changes of a stopped job.
var ErrStopped error = &fabric.Error{Op: "change", Code: fabric.Fenced, Err: errors.New("the job has lost an earlier change")}

// Err returns ErrStopped or nil. It takes no lock.
func (j *Job) Err() error {
	if j != nil && j.stopped.Load() {
		return ErrStopped
	}
	return nil
}

// Runs reports whether the job is known to have a process.
func (j *Job) Runs() bool { return j != nil && j.group.Runs() }

// Table has the jobs that have changed one namespace at this node. It is safe for concurrent use.
type Table struct {
	env   *env.Env
	swept fabric.Instant // by ForgetEnded

	mu     sync.Mutex // guards the fields below, and those of the jobs
	jobs   map[key]*Job
	losses recent.Map[place, *fabric.Instant] // when a user has last lost something in a directory
}

type key struct {
	writer order.Writer
	group  uint32
}

type place struct {
	uid uint32
	dir fabric.Ino
}

// New returns an empty table.
func New(e *env.Env) *Table {
	return &Table{env: e, jobs: map[key]*Job{}, losses: recent.Map[place, *fabric.Instant]{Limit: maxLosses}}
}

// Of returns the job of a process group, or nil if group is nil.
func (t *Table) Of(group caller.Job, who order.Writer) *Job {
	if group == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	k := key{who, group.ID()}
	if t.jobs[k] == nil {
		t.jobs[k] = &Job{Writer: who, group: group, began: t.env.Now()}
	}
	return t.jobs[k]
}

// ForgetEnded drops the jobs that have ended, before a new group gets the number of one. It is for one goroutine, which may call
// it often.
func (t *Table) ForgetEnded() {
	if t.env.Now().Sub(t.swept) < time.Second {
		return
	}
	t.swept = t.env.Now()
	for _, j := range t.all() {
		if !j.Runs() {
			t.mu.Lock()
			delete(t.jobs, key{j.Writer, j.group.ID()})
			t.mu.Unlock()
		}
	}
}

func (t *Table) all() []*Job {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Values(t.jobs))
}

// Enter records that a job is about to change something in a directory. It returns ErrStopped if the job must not.
func (t *Table) Enter(j *Job, dir fabric.Ino) error {
	if j == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	j.changed = t.env.Now()
	latest := len(j.dirs) > 0 && j.dirs[len(j.dirs)-1] == dir
	if dir != 0 && !latest {
		j.dirs = append(slices.DeleteFunc(j.dirs, func(d fabric.Ino) bool { return d == dir }), dir)
		j.dirs = j.dirs[max(0, len(j.dirs)-maxDirs):]
	}
	if t.ranAtLossLocked(j, dir) {
		t.Stop(j)
	}
	return j.Err()
}

// ranAtLossLocked reports whether a job had begun when its user lost something in a directory.
func (t *Table) ranAtLossLocked(j *Job, dir fabric.Ino) bool {
	loss := t.losses.Get(place{j.Writer.UID, dir})
	if loss == nil {
		return false
	}
	if j.began > *loss && !j.beganKnown { // only now is it worth a system call
		j.began = min(j.began, t.env.Now().Add(-j.group.Age()))
		j.beganKnown = true
	}
	return j.began <= *loss
}

// Stop makes a job's later changes fail.
func (t *Table) Stop(j *Job) {
	if j != nil && !j.stopped.Swap(true) {
		t.env.Go(func() { // callers hold locks
			t.env.Log.Warn("a job has lost a change; its later changes fail until it ends",
				"process_group", j.group.ID(), "uid", j.Writer.UID, "portal", j.Writer.Portal)
		})
	}
}

// Lose stops a user's jobs that have worked in some directories, and those that are running now and work there later.
func (t *Table) Lose(uid uint32, dirs []fabric.Ino) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, dir := range dirs {
		t.losses.Put(place{uid, dir}, new(t.env.Now()))
	}
	for _, j := range t.jobs {
		if j.Writer.UID == uid && j.worksIn(dirs) {
			t.Stop(j)
		}
	}
}

// WorksIn reports whether a job, which may have ended, has worked in one of some directories.
func (t *Table) WorksIn(j *Job, dirs []fabric.Ino) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return j != nil && j.worksIn(dirs)
}

func (j *Job) worksIn(dirs []fabric.Ino) bool {
	return slices.ContainsFunc(j.dirs, func(dir fabric.Ino) bool { return slices.Contains(dirs, dir) })
}

// Writers returns the writers that have a job.
func (t *Table) Writers() []order.Writer {
	writers := map[order.Writer]bool{}
	for _, j := range t.all() {
		writers[j.Writer] = true
	}
	return slices.Collect(maps.Keys(writers))
}

// LoseSince stops a writer's jobs that have changed anything since some time.
func (t *Table) LoseSince(who order.Writer, since fabric.Instant) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, j := range t.jobs {
		if j.Writer == who && j.changed >= since {
			t.Stop(j)
		}
	}
}
