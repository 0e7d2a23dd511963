package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"sort"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/state"
	"github.com/spokefs/spokefs/storage/backup"
	"github.com/spokefs/spokefs/storage/disk"
)

// originFile names the Header.Origin of the state beside it. It is written after the state, and emptied before.
const originFile = "origin"

// errBehind means that only the newest base can bring a state up to date.
var errBehind = errors.New("the stream does not continue the state")

// checkpointTime is far more than a base's state can be older than its name says.
const checkpointTime = time.Minute

// Damage means that a stream has lost an object. The Follower then has the state from before the gap, if there is one.
type Damage struct {
	Base string // the stream's newest
	Err  error
}

// Error implements error.
func (d *Damage) Error() string { return d.Err.Error() }

// Follower keeps a group's state on a standby's disk up to date with its stream. It is not safe for concurrent use.
type Follower struct {
	Stream Stream
	Dir    disk.Dir // the group's, as a hub lays it out
	Config state.Config
	Speaks fabric.Versions

	machine     *state.Machine // nil while there is no state
	at          Header
	damagedBase string
}

// State returns the group's state, or nil if the stream has none.
func (f *Follower) State() *state.Machine { return f.machine }

// At returns the header of the last segment that was applied.
func (f *Follower) At() Header { return f.at }

// Sealed reports whether the state has all changes that its group will ever make.
func (f *Follower) Sealed() bool {
	if f.machine == nil {
		return false
	}
	v, done := f.machine.View()
	defer done()
	return IsSealed(v)
}

// CatchUp applies all segments that were written before the call. It starts from the newest base if it must. Only after it
// has succeeded are all packs of the state sure to be in the replica.
func (f *Follower) CatchUp(ctx context.Context) error {
	first, last, err := f.Stream.span(ctx, f.at.Number)
	emptied := err == nil && last == 0 && f.at.Number > 0
	if err == nil && last == f.at.Number { // a stream that has begun again may rest at the same number
		seg, readErr := f.Stream.read(ctx, last)
		if !IsDamage(readErr) {
			emptied, err = readErr == nil && seg.Origin != f.at.Origin, readErr
		}
	}
	if emptied {
		f.at = Header{}
		first, last, err = f.Stream.span(ctx, 0)
	}
	if err != nil || last != 0 && last == f.at.Number {
		return err
	}
	if last == 0 {
		return f.Discard()
	}
	head, headErr := f.Stream.read(ctx, last)
	for err = headErr; IsDamage(err) && last > first; {
		last--
		head, err = f.Stream.read(ctx, last)
	}
	if err == nil {
		err = f.reach(ctx, first, &head)
	}
	if err == nil && headErr != nil {
		return &Damage{Base: head.Base.Name, Err: headErr}
	}
	return err
}

// reach brings the state to head, or as far as the stream is whole.
func (f *Follower) reach(ctx context.Context, first uint64, head *segment) error {
	switch {
	case !head.Usable():
		if err := f.Discard(); err != nil {
			return err
		}
		f.at = head.Header
		return nil
	case head.ClusterVersion > f.Speaks.Max:
		return fmt.Errorf("the hub is at cluster version %d: upgrade the standby: %w", head.ClusterVersion, fabric.Unsupported)
	}
	err := f.advance(ctx, first, head)
	if _, damaged := errors.AsType[*Damage](err); !errors.Is(err, errBehind) && !(damaged && f.at.Number == 0) {
		return err
	}
	err = f.rebuild(ctx, head.Base, head)
	if _, damaged := errors.AsType[*Damage](err); !damaged || f.machine != nil {
		return err
	}
	return f.rebuildFromOlder(ctx, head, err)
}

// rebuild replaces the state with a base, and brings it to head.
func (f *Follower) rebuild(ctx context.Context, base Base, head *segment) error {
	if err := f.restore(ctx, base, head); err != nil {
		return err
	}
	saved, _ := backup.TimeOf(base.Name)
	f.at.AsOf = saved.Add(-checkpointTime)
	return f.replay(ctx, base.Next, head)
}

// rebuildFromOlder uses the base before the newest, which a stream keeps with its segments. It returns the damage of the
// newest if that is of no use either.
func (f *Follower) rebuildFromOlder(ctx context.Context, head *segment, damage error) error {
	before, err := f.Stream.read(ctx, head.Base.Next-1)
	switch {
	case err != nil && !IsDamage(err):
		return err
	case err != nil || before.Origin != head.Origin || !before.Usable():
		return damage
	}
	f.damagedBase = head.Base.Name
	if err := f.rebuild(ctx, before.Base, head); !errors.Is(err, errBehind) {
		return err
	}
	return cmp.Or(f.Discard(), damage) // the hub may have deleted packs of so old a state
}

// DamagedBase returns the name of the newest base if the Follower has had to do without it, or "".
func (f *Follower) DamagedBase() string {
	if f.damagedBase != f.at.Base.Name {
		return ""
	}
	return f.damagedBase
}

// UnpackNewest replaces a directory below dir with that of the newest base in which it is whole. If there is none, the
// directory stays as it is.
func (f *Follower) UnpackNewest(ctx context.Context, name string, dir disk.Dir) error {
	err := f.Stream.replaceDir(ctx, f.at.Base, name, dir)
	if !IsDamage(err) {
		return err
	}
	f.damagedBase = f.at.Base.Name
	others, listErr := backup.List(ctx, f.Stream.bucket)
	for i := len(others) - 1; i >= 0 && IsDamage(err); i-- {
		err = f.Stream.replaceDir(ctx, Base{Name: others[i]}, name, dir)
	}
	return cmp.Or(listErr, err)
}

// advance brings the state that is on the disk to head. first is the oldest segment that may be of use.
func (f *Follower) advance(ctx context.Context, first uint64, head *segment) error {
	origin, err := disk.ReadFile(f.Dir, originFile)
	switch {
	case err != nil:
		return err
	case string(origin) != head.Origin.Name:
		return errBehind
	case f.machine != nil && f.at.Number > 0:
		return f.replay(ctx, f.at.Number+1, head)
	}
	if err := f.open(); err != nil {
		return err
	}
	// A state does not record segments, so search for the last one that it is ready for.
	first = max(first, head.Origin.Next)
	ready := sort.Search(int(head.Number-first), func(i int) bool {
		seg, err := f.Stream.read(ctx, first+uint64(i)+1)
		return err != nil || seg.Needs > f.machine.Applied()
	})
	return f.replay(ctx, first+uint64(ready), head)
}

// replay applies the segments from a number to head. The state skips the commands that it has.
func (f *Follower) replay(ctx context.Context, from uint64, head *segment) error {
	var lost error // of a segment since the last one that was applied
	for number := from; number <= head.Number; number++ {
		seg := *head
		var err error
		if number < head.Number {
			seg, err = f.Stream.read(ctx, number)
		}
		switch {
		case IsDamage(err) && number < head.Base.Next:
			return errBehind
		case IsDamage(err):
			lost = cmp.Or(lost, err) // the next segment tells whether this one had any new command
			continue
		case err != nil:
			return err
		case lost != nil && seg.Needs > f.machine.Applied():
			f.at.Leader = head.Leader
			f.at.Base = head.Base
			return &Damage{Base: head.Base.Name, Err: lost}
		case seg.Origin != head.Origin || seg.Needs > f.machine.Applied():
			return errBehind
		}
		lost = nil
		f.machine.Apply(seg.indexes, seg.commands)
		f.at = seg.Header
	}
	return nil
}

// restore replaces the state with a base.
func (f *Follower) restore(ctx context.Context, base Base, head *segment) error {
	if err := f.Discard(); err != nil {
		return err
	}
	if err := f.Stream.unpack(ctx, base, StatePath, f.Dir, StatePath); IsDamage(err) {
		return cmp.Or(f.Discard(), error(&Damage{Base: head.Base.Name, Err: err}))
	} else if err != nil {
		return err
	}
	if err := disk.WriteFile(f.Dir, originFile, []byte(head.Origin.Name)); err != nil {
		return err
	}
	return f.open()
}

// replaceDir replaces a directory below dir with that of a base. The directory never has only some of its files.
func (s Stream) replaceDir(ctx context.Context, base Base, name string, dir disk.Dir) error {
	staged := name + ".new"
	if err := dir.RemoveAll(staged); err != nil {
		return err
	}
	if err := s.unpack(ctx, base, name, dir, staged); err != nil {
		return cmp.Or(dir.RemoveAll(staged), err)
	}
	if err := dir.RemoveAll(name); err != nil {
		return err
	}
	if err := dir.Rename(staged, name); err != nil && !errors.Is(err, fs.ErrNotExist) { // the base need not have the directory
		return err
	}
	return dir.Sync()
}

// unpack writes one directory of a base to a path below dir, which must not have its files yet.
func (s Stream) unpack(ctx context.Context, base Base, name string, dir disk.Dir, to string) error {
	m, err := backup.Read(ctx, s.bucket, base.Name)
	if err != nil {
		return err
	}
	m.Files = slices.DeleteFunc(m.Files, func(f backup.File) bool { return path.Dir(f.Path) != name })
	for i := range m.Files {
		m.Files[i].Path = path.Join(to, path.Base(m.Files[i].Path))
	}
	return backup.Restore(ctx, s.bucket, m, dir)
}

func (f *Follower) open() error {
	if f.machine != nil {
		return nil
	}
	dir, err := f.Dir.Dir(path.Dir(StatePath))
	if err == nil {
		f.machine, err = state.Open(f.Config, dir)
	}
	return err
}

// Discard removes the state.
func (f *Follower) Discard() error {
	if err := errors.Join(f.Close(), disk.WriteFile(f.Dir, originFile, nil)); err != nil {
		return err
	}
	return f.Dir.RemoveAll(path.Dir(StatePath))
}

// Close flushes and closes the state. CatchUp opens it again.
func (f *Follower) Close() error {
	m := f.machine
	f.machine = nil
	f.at = Header{}
	if m == nil {
		return nil
	}
	return m.Close()
}
