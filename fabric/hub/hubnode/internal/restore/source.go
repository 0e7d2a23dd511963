package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/audit"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/backups"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/datadir"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/fabric/hub/state"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/backup"
	"github.com/spokefs/spokefs/storage/disk"
)

// source is what a hub is rebuilt from. Groups share no transaction, so each is taken from where it is newest.
type source struct {
	bucket storage.Bucket
	backup backup.Manifest   // zero if the hub has made none
	logs   []replica.Replica // the newest generation first, and none that is older than the backup

	onDamage func(of string, damage error) // hears of a log that ends early
}

// findSource returns a backup, or if name is "", the newest one and the logs that may go beyond it.
func findSource(ctx context.Context, b storage.Bucket, name string, log *slog.Logger) (s source, err error) {
	s.bucket = b
	s.onDamage = func(of string, damage error) {
		log.Warn("the log in the bucket is damaged, and the changes after the damage are lost", "of", of, "err", damage)
	}
	s.backup, err = findBackup(ctx, b, name)
	if name != "" || err != nil && !errors.Is(err, errNoBackup) {
		return s, err
	}
	missing := err
	oldest, err := backups.GenerationOf(ctx, b, s.backup)
	if err != nil {
		return s, err
	}
	generations, err := replica.OwnLogGenerations(ctx, b)
	for _, generation := range slices.Backward(generations) {
		if generation >= oldest {
			s.logs = append(s.logs, replica.OwnLog(b, generation))
		}
	}
	if err == nil && len(s.logs) == 0 {
		err = missing
	}
	return s, err
}

// Unpack lays out in dir the state that Run would restore, and returns its time. It only reads the bucket, and logs only damage.
// It returns NotExist if the bucket has neither a backup nor a log.
func Unpack(ctx context.Context, b storage.Bucket, name string, dir disk.Dir, h host.Host) (asOf time.Time, _ error) {
	from, err := findSource(ctx, b, name, h.Log)
	if err != nil {
		return asOf, err
	}
	h.Log = slog.New(slog.DiscardHandler)
	return from.unpack(ctx, dir, h)
}

// group is a Raft group that is being restored.
type group struct {
	name   string // for messages
	stream string
	dir    string
	apply  replica.ApplyFunc
}

var systemGroup = group{name: "the hub's settings", stream: replica.System, dir: "system", apply: system.Apply}

func groupOf(n system.Namespace) group {
	return group{
		name: "namespace " + n.Info.Name, stream: hubbucket.PackPrefix(n.Info), dir: path.Join("namespaces", n.LocalName()),
		apply: datadir.ApplyNamespace,
	}
}

// unpack lays out the state of a new hub in dir, and returns the time of the newest group. It forgets the lost hub's nodes, starts a
// new history in each namespace, and repeats the access changes that each group lacks.
func (s source) unpack(ctx context.Context, dir disk.Dir, h host.Host) (newest time.Time, _ error) {
	isOwnFile := func(f backup.File) bool {
		return !strings.Contains(f.Path, "/"+replica.StatePath+"/") && !backups.IsPositions(f)
	}
	if err := s.unpackFiles(ctx, dir, isOwnFile); err != nil {
		return newest, err
	}
	restore := func(g group, edit func(*state.Machine, Changes) error) error {
		asOf, recordsFrom, err := s.unpackGroup(ctx, g, dir, h)
		if err != nil {
			return fmt.Errorf("%s: %w", g.name, err)
		}
		later, err := ChangesSince(ctx, s.bucket, recordsFrom)
		if err != nil {
			return err
		}
		if asOf.After(newest) {
			newest = asOf
		}
		err = datadir.EditState(dir, g.dir, state.Config{Apply: g.apply}, func(m *state.Machine) error { return edit(m, later) })
		if err != nil {
			return fmt.Errorf("%s: %w", g.name, err)
		}
		return nil
	}
	var listed []system.Namespace
	if err := restore(systemGroup, func(m *state.Machine, later Changes) error {
		v, done := m.View()
		listed = slices.Collect(system.Namespaces(v))
		done()
		return cmp.Or(datadir.ApplyOffline(m, system.Command{Reborn: true}), later.Replay(m, h.Log))
	}); err != nil {
		return newest, err
	}
	for _, n := range listed {
		err := restore(groupOf(n), func(m *state.Machine, later Changes) error { return beginNewHistory(m, n.Info.ID, later, h) })
		if errors.Is(err, errNoBackup) {
			h.Log.Warn("the bucket has no state of a namespace that was created last; it will be empty", "namespace", n.Info.Name)
		} else if err != nil {
			return newest, err
		}
	}
	return newest, nil
}

func beginNewHistory(m *state.Machine, id uint64, later Changes, h host.Host) error {
	next := &namespace.Reborn{History: datadir.RandomID(h, "history")}
	if _, err := datadir.ApplyOpOffline(m, fabric.Time(h.Now().UnixNano()), namespace.Origin{}, next); err != nil {
		return err
	}
	return later.ReplaySettings(m, id, h)
}

// unpackFiles restores some of the backup's files.
func (s source) unpackFiles(ctx context.Context, dir disk.Dir, wanted func(backup.File) bool) error {
	m := s.backup
	m.Files = slices.DeleteFunc(slices.Clone(m.Files), func(f backup.File) bool { return !wanted(f) })
	return backup.Restore(ctx, s.bucket, m, dir)
}

// unpackGroup takes a group's state from the first log that goes beyond the backup, or else from the backup. It returns the time of
// that state, and the one from which on it may lack the recorded changes. It returns errNoBackup if neither has the group.
func (s source) unpackGroup(ctx context.Context, g group, dir disk.Dir, h host.Host) (asOf, recordsFrom time.Time, err error) {
	for _, log := range s.logs {
		if asOf, err = s.followLog(ctx, log, g, dir, h); err != nil || !asOf.IsZero() {
			return asOf, asOf, err
		}
	}
	isOfGroup := func(f backup.File) bool { return strings.HasPrefix(f.Path, g.dir+"/") }
	if !slices.ContainsFunc(s.backup.Files, isOfGroup) {
		return asOf, recordsFrom, errNoBackup
	}
	return s.backup.Taken, s.backup.RecordsFrom(), s.unpackFiles(ctx, dir, isOfGroup)
}

// followLog builds a group's state from a log, as a standby does. If that does not get beyond the backup, it leaves nothing, and
// returns the zero time.
func (s source) followLog(ctx context.Context, log replica.Replica, g group, dir disk.Dir, h host.Host) (asOf time.Time, _ error) {
	stream := log.Stream(g.stream)
	if head, err := stream.Head(ctx); err == nil && !head.AsOf.After(s.backup.Taken) {
		return asOf, nil
	}
	at, err := datadir.Sub(dir, g.dir)
	if err != nil {
		return asOf, err
	}
	f := replica.Follower{Stream: stream, Dir: at, Speaks: fabric.Spoken(), Config: state.Config{Apply: replica.Sealable(g.apply)}}
	err = f.CatchUp(ctx)
	if damage, ok := errors.AsType[*replica.Damage](err); ok {
		s.onDamage(g.name, damage)
		err = nil
	}
	if err != nil || f.State() == nil || !f.At().AsOf.After(s.backup.Taken) {
		return asOf, errors.Join(err, f.Discard())
	}
	if g.stream == replica.System { // a restore since the backup may have replaced the authority
		err = f.UnpackNewest(ctx, datadir.AuthorityDir, dir)
		if len(s.backup.Files) == 0 {
			err = cmp.Or(err, f.UnpackNewest(ctx, audit.DirName, dir))
		} else if replica.IsDamage(err) {
			err = nil
		}
	}
	asOf = f.At().AsOf
	return asOf, errors.Join(err, f.Close())
}
