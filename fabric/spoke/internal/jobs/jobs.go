// Package jobs stops the jobs that have lost a change, so that they can neither write a marker nor remove an older checkpoint.
// See "Stopped jobs" in docs/internals/write-order.md.
//
// The invariant: a job that has lost a change, or shares its Save, makes no other before it has got an error. From then on it is
// kept only from finishing that save. No other job is affected.
package jobs

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/internal/recent"
)

// Job is one process group, as one writer. A nil Job is a caller whose job is unknown, and is never stopped.
type Job struct {
	Writer order.Writer

	group     caller.Job
	ancestors func() ([]uint32, bool) // asks the group once
	stopped   atomic.Bool             // it has lost a change of its own
	wrote     atomic.Bool             // it has written a file
	shares    atomic.Bool             // it shares a save that has lost one; changed under Table.mu
	next      atomic.Pointer[Job]     // set under Table.mu once it has got an error for that

	// Table.mu guards the fields below.
	began      fabric.Instant // at the latest
	beganKnown bool
	visits     []visit        // the latest last
	files      []fabric.Ino   // that it has written
	shared     fabric.Instant // the time of the latest loss that it has shared
	lostIn     area
	ban        *ban // from an earlier loss
	refusal    *refusal
	changed    fabric.Instant
	added      *fabric.Instant // when it has last written a file or added a name
	last       [2]Witness      // of its last change of names, and of its last write
}

// maxRecent limits the directories and the files that the table remembers of a job, and maxLosses the directories in which
// something was lost.
const (
	maxRecent = 256
	maxLosses = 4096
)

// ErrStopped is the answer to the changes of a stopped job.
var ErrStopped error = &fabric.Error{Op: "change", Code: fabric.Fenced, Err: errors.New("the job has lost an earlier change")}

// Err returns ErrStopped if the job must make no change now. It takes no lock.
func (j *Job) Err() error {
	if j != nil && (j.shares.Load() || j.stopped.Load()) {
		return ErrStopped
	}
	return nil
}

// WriteErr is Err for writes, syncs and closes. Those fail only for a job's own loss, so that its logs outlast another's.
func (j *Job) WriteErr() error {
	if j != nil && j.current().stopped.Load() {
		return ErrStopped
	}
	return nil
}

// HasOwnFiles reports whether a job is known to have written a file. If it has not, as with rm after cp, what it destroys may
// have been saved by any job of its writer.
func (j *Job) HasOwnFiles() bool { return j != nil && j.wrote.Load() }

// Runs reports whether the job is known to have a process.
func (j *Job) Runs() bool { return j != nil && j.group.Runs() }

// Covers reports whether a lock that j has taken may stand for another job's changes. A lock that outlives its job has been
// handed on to an unknown one, as after "flock 9" in a shell.
func (j *Job) Covers(other *Job) bool { return j.IsRelated(other) || !j.Runs() }

// IsRelated reports whether two jobs are one process group, or one has started the other, or that is unknown.
func (j *Job) IsRelated(other *Job) bool {
	return j == nil || other == nil || j.group.ID() == other.group.ID() || other.mayDescendFrom(j) || j.mayDescendFrom(other)
}

func (j *Job) mayDescendFrom(other *Job) bool {
	groups, known := j.ancestors()
	return !known || slices.Contains(groups, other.group.ID())
}

// Table has the jobs that have changed one namespace at this node. It is safe for concurrent use.
type Table struct {
	env   *env.Env
	swept fabric.Instant // by ForgetEnded

	mu     sync.Mutex // guards the fields below, and those of the jobs
	jobs   map[key]*Job
	losses recent.Map[place, *loss] // a user's latest in each directory
}

type loss struct {
	at fabric.Instant
	area
}

type key struct {
	writer order.Writer
	group  uint32
}

type place struct {
	uid   uint32
	dir   fabric.Ino
	below bool // the loss was in one of its subdirectories
}

// New returns an empty table.
func New(e *env.Env) *Table {
	return &Table{env: e, jobs: map[key]*Job{}, losses: recent.Map[place, *loss]{Limit: maxLosses}}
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
		t.jobs[k] = &Job{Writer: who, group: group, ancestors: sync.OnceValues(group.Ancestors), began: t.env.Now()}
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

// NoteWrite records that a job begins to write a file. That alone, as for a log, makes it part of no save.
func (t *Table) NoteWrite(j *Job, file fabric.Ino) {
	t.mu.Lock()
	defer t.mu.Unlock()
	j = j.current()
	j.changed = t.env.Now()
	j.added = new(j.changed)
	j.wrote.Store(true)
	if !slices.Contains(j.files, file) {
		j.files = append(j.files[max(0, len(j.files)+1-maxRecent):], file)
	}
}

// HasWritten reports whether a job, which may have ended or be nil, has lately written a file.
func (t *Table) HasWritten(j *Job, file fabric.Ino) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return j != nil && slices.Contains(j.files, file)
}

// Stop makes a job's later changes fail.
func (t *Table) Stop(j *Job) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stop(j, area{})
}

// StopEverywhere is Stop for a job that may have lost changes in any directory.
func (t *Table) StopEverywhere(j *Job) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stop(j, area{everywhere: true})
}

func (t *Table) stop(j *Job, in area) {
	j = j.current()
	if j == nil {
		return
	}
	j.lostIn = j.lostIn.with(in)
	if !j.stopped.Swap(true) {
		t.env.Go(func() { // callers hold locks
			t.env.Log.Warn("a job has lost a change; it cannot finish that save",
				"process_group", j.group.ID(), "uid", j.Writer.UID, "portal", j.Writer.Portal)
		})
	}
}

// Stopped describes a job whose changes fail.
type Stopped struct {
	Group  uint32
	Writer order.Writer
	Shares bool // it has lost nothing itself
	// SilentNode means that nothing is known to be lost, but a silent node may have files of its save.
	SilentNode bool
}

// Stopped returns the running jobs that a loss keeps from some changes, by process group.
func (t *Table) Stopped() (all []Stopped) {
	for _, j := range t.all() {
		t.mu.Lock()
		j.liftBanIfDue(t.env.Now())
		isBanned, isOwn := j.ban != nil, j.ban != nil && j.ban.isOwn || j.stopped.Load()
		isRefused := j.refusal.lasts(t.env.Now())
		t.mu.Unlock()
		if isStopped := isBanned || j.Err() != nil; (isStopped || isRefused) && j.Runs() {
			all = append(all, Stopped{Group: j.group.ID(), Writer: j.Writer, Shares: !isOwn, SilentNode: !isStopped})
		}
	}
	slices.SortFunc(all, func(a, b Stopped) int { return cmp.Compare(a.Group, b.Group) })
	return all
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
			t.stop(j, area{everywhere: true})
		}
	}
}
