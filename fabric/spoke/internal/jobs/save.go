package jobs

import (
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// Save is what one user's jobs change in one place at about the same time. Ranks may have process groups of their own, so one
// job may write the marker for another's file.
type Save struct {
	UID   uint32
	Dirs  []fabric.Ino
	Since fabric.Instant
	// Parent may be 0. It counts from the lost change on, for the jobs that have changed one of its subdirectories: ranks may have
	// a directory each, and their marker in the parent.
	Parent fabric.Ino
}

const (
	// saveMargin is how long before a lost change, and after its loss, a change in the same place is part of its save.
	saveMargin = 10 * time.Minute
	// givenUpAfter is the pause after a refused change that ends a job's part in a save. Retries and clean-ups come sooner.
	givenUpAfter = time.Minute
)

// Change is a write or a change of names that is lost.
type Change struct {
	Job         *Job // nil if it is unknown
	UID         uint32
	Dir, Parent fabric.Ino   // 0 if they are unknown
	Above       []fabric.Ino // all ancestors of Dir that are known
	At          fabric.Instant
}

// visit is a job's part in a directory.
type visit struct {
	dir, parent  fabric.Ino // the parent is 0 until a change there has succeeded
	last         fabric.Instant
	made, filled bool // the job has made the directory, and has changed something in it
}

// visitOf returns the zero value for a directory in which the job has changed nothing.
func (j *Job) visitOf(dir fabric.Ino) visit {
	if i := slices.IndexFunc(j.visits, func(v visit) bool { return v.dir == dir }); i >= 0 {
		return j.visits[i]
	}
	return visit{}
}

func (j *Job) record(v visit) {
	earlier := j.visitOf(v.dir)
	v.made, v.parent = v.made || earlier.made, earlier.parent
	j.visits = append(slices.DeleteFunc(j.visits, func(old visit) bool { return old.dir == v.dir }), v)
	j.visits = j.visits[max(0, len(j.visits)-maxRecent):]
}

func (j *Job) isPartOf(s Save) bool {
	isInside := slices.ContainsFunc(j.visits, func(v visit) bool { return v.last >= s.Since && slices.Contains(s.Dirs, v.dir) })
	lostChange := s.Since.Add(saveMargin)
	mayHaveMarked := j.hasChangedBelow(s.Parent, s.Since) && j.visitOf(s.Parent).last > lostChange
	return j.Writer.UID == s.UID && (isInside || mayHaveMarked)
}

// hasChangedBelow reports whether a job has changed a subdirectory of a directory since some time.
func (j *Job) hasChangedBelow(parent fabric.Ino, since fabric.Instant) bool {
	return parent != 0 && slices.ContainsFunc(j.visits, func(v visit) bool { return v.parent == parent && v.last >= since })
}

// NoteParent records where a directory lies that a job has changed.
func (t *Table) NoteParent(j *Job, dir, parent fabric.Ino) {
	if j == nil || dir == parent {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if i := slices.IndexFunc(j.visits, func(v visit) bool { return v.dir == dir }); i >= 0 {
		j.visits[i].parent = parent
	}
}

// IsPartOf reports whether a job, which may have ended or be nil, is part of one of some saves.
func (t *Table) IsPartOf(j *Job, saves ...Save) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return j != nil && slices.ContainsFunc(saves, j.isPartOf)
}

// SaveOf returns the save that a change belongs to. A job that has made a directory for its files may be one of several ranks,
// whose marker is in the parent.
func (t *Table) SaveOf(c Change) Save {
	t.mu.Lock()
	defer t.mu.Unlock()
	var isOwnDir bool
	if c.Job == nil {
		for _, j := range t.jobs {
			v := j.visitOf(c.Dir)
			isOwnDir = isOwnDir || j.Writer.UID == c.UID && v.made && v.filled
		}
	} else if v := c.Job.visitOf(c.Dir); v.dir != 0 {
		isOwnDir = v.made
		c.At = min(c.At, v.last) // a large file was created long before its last write
	}
	s := Save{UID: c.UID, Dirs: []fabric.Ino{c.Dir}, Since: c.At.Add(-saveMargin), Parent: c.Parent}
	if isOwnDir {
		s.Dirs = append(s.Dirs, c.Parent)
	}
	return s
}

// Lose stops the job of a lost change, and fails its save for the other jobs. It returns that save.
func (t *Table) Lose(c Change) Save {
	s, now := t.SaveOf(c), t.env.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	l := &loss{now, area{dirs: append([]fabric.Ino{c.Dir, c.Parent}, c.Above...), everywhere: c.Dir == 0}}
	t.stop(c.Job, l.area)
	for _, dir := range s.Dirs {
		t.losses.Put(place{uid: s.UID, dir: dir}, l)
	}
	t.losses.Put(place{uid: s.UID, dir: s.Parent, below: true}, l)
	for _, j := range t.jobs {
		if j.isPartOf(s) {
			j.share(l)
		}
	}
	return s
}

func (j *Job) share(l *loss) {
	j.shared, j.lostIn = l.at, j.lostIn.with(l.area)
	j.shares.Store(true)
}

// Made records that a job has made a directory.
func (t *Table) Made(j *Job, dir fabric.Ino) {
	if j == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	j.changed = t.env.Now()
	j.record(visit{dir: dir, last: j.changed, made: true})
}

// Enter records that a job is about to make a change in some directories. It returns ErrStopped if the job must not, and the
// caller must then fail the change.
func (t *Table) Enter(j *Job, dirs ...fabric.Ino) error {
	if j == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.env.Now()
	if j.next.Load() != nil { // the call began before another one got the error
		return ErrStopped
	}
	j.liftBanIfDue(now)
	for _, dir := range dirs {
		j.changed = now
		if dir == 0 {
			continue
		}
		j.record(visit{dir: dir, last: now, filled: true})
		for _, below := range []bool{false, true} {
			l := t.losses.Get(place{j.Writer.UID, dir, below})
			if l == nil || below && !j.hasChangedBelow(dir, l.at.Add(-saveMargin)) {
				continue
			}
			if l.at > j.shared && now.Sub(l.at) <= saveMargin && j.ranAt(l.at, now) {
				j.share(l)
			}
		}
	}
	if j.Err() != nil {
		t.tell(j, now).ban.refuses(now, dirs)
		return ErrStopped
	}
	if j.ban.refuses(now, dirs) {
		return ErrStopped
	}
	return nil
}

// ranAt reports whether a job had begun at some time.
func (j *Job) ranAt(then, now fabric.Instant) bool {
	return j.began <= then || j.exactBeginning(now) <= then
}

// exactBeginning takes a system call, once.
func (j *Job) exactBeginning(now fabric.Instant) fabric.Instant {
	if !j.beganKnown {
		j.began = min(j.began, now.Add(-j.group.Age()))
		j.beganKnown = true
	}
	return j.began
}

// AgeIfSaving returns how long a job has run, if it has lately written or named anything. Otherwise it returns 0.
func (t *Table) AgeIfSaving(j *Job) time.Duration {
	if j == nil {
		return 0
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.env.Now()
	if j.added == nil || now.Sub(*j.added) > saveMargin {
		return 0
	}
	return now.Sub(j.exactBeginning(now))
}
