package jobs

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
)

// A job that has been told of a loss goes on as a new Job, so that its calls in flight and its queued ops stay stopped. The new
// one may do anything but finish the save.

// area is where a save may be finished: the directory of its lost change, and those above it.
type area struct {
	dirs       []fabric.Ino
	everywhere bool
}

func (a area) with(other area) area {
	dirs := slices.Concat(a.dirs, other.dirs)
	slices.Sort(dirs)
	dirs = slices.Compact(dirs)
	return area{dirs, a.everywhere || other.everywhere || len(dirs) > maxRecent}
}

func (a area) includesAny(dirs []fabric.Ino) bool {
	isUnknown := len(a.dirs) == 0 || slices.Contains(dirs, 0)
	return a.everywhere || isUnknown || slices.ContainsFunc(dirs, func(dir fabric.Ino) bool { return slices.Contains(a.dirs, dir) })
}

// ban keeps a job from finishing a save.
type ban struct {
	area
	isOwn       bool // the job has lost a change itself
	told        fabric.Instant
	first, last *fabric.Instant // of its refused changes in the area
	created     []Name          // since it was told
}

// Name is an entry of a directory.
type Name struct {
	Dir  fabric.Ino
	Name string
}

// refuses reports whether a change in some directories must fail, and then counts it.
func (b *ban) refuses(now fabric.Instant, dirs []fabric.Ino) bool {
	if b == nil || !b.includesAny(dirs) {
		return false
	}
	if b.first == nil {
		b.first = &now
	}
	b.last = &now
	return true
}

func (j *Job) liftBanIfDue(now fabric.Instant) {
	if b := j.ban; b != nil && b.first != nil && (now.Sub(*b.last) >= givenUpAfter || now.Sub(*b.first) >= saveMargin) {
		j.ban = nil
	}
}

// current returns the Job as which j's process group goes on. j may be nil.
func (j *Job) current() *Job {
	for j != nil && j.next.Load() != nil {
		j = j.next.Load()
	}
	return j
}

// tell replaces a job that is about to get its first error for a loss.
func (t *Table) tell(j *Job, now fabric.Instant) *Job {
	next := &Job{
		Writer: j.Writer, group: j.group, ancestors: j.ancestors, began: j.began, beganKnown: j.beganKnown,
		visits: slices.Clone(j.visits), files: slices.Clone(j.files), shared: j.shared, changed: j.changed, last: j.last, added: j.added,
		ban: &ban{area: j.lostIn, isOwn: j.stopped.Load(), told: now},
	}
	if j.ban != nil {
		next.ban.area = next.ban.with(j.ban.area)
	}
	next.wrote.Store(j.wrote.Load())
	j.next.Store(next)
	t.jobs[key{j.Writer, j.group.ID()}] = next
	return next
}

// NoteNewName records that a job, which may be nil, has added a name. isNewFile is false if it has moved or linked a file.
func (t *Table) NoteNewName(j *Job, at Name, isNewFile bool) {
	if j == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	j.added = new(t.env.Now())
	if b := j.ban; b != nil && isNewFile {
		b.created = append(b.created[max(0, len(b.created)+1-maxRecent):], at)
	}
}

// CheckRemoval follows Enter for a removal. The last checkpoint may lie anywhere, so a job with a ban removes only what it has
// created since.
func (t *Table) CheckRemoval(j *Job, at Name) error {
	if j == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if b := j.ban; b != nil && t.env.Now().Sub(b.told) < saveMargin && !slices.Contains(b.created, at) {
		return ErrStopped
	}
	return nil
}
