package backups

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/datadir"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/jobs"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/raftgroup"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/longlock"
	"github.com/spokefs/spokefs/storage/backup"
)

// Scheduler saves a hub's metadata to its bucket: the state of every group, and the certificate authority.
// Together with the packs, that is enough to rebuild the hub.
type Scheduler struct {
	node     *Node
	rollback *Guard

	mu     longlock.Mutex // one backup at a time
	saver  backup.Saver   // guarded by mu
	record record

	nextLook time.Duration // after saveIfDue; only its job uses it
}

// NewScheduler returns a Scheduler, which makes no backup by itself until Run.
func NewScheduler(node *Node, rollback *Guard) *Scheduler {
	return &Scheduler{node: node, rollback: rollback}
}

// Run makes periodic backups while this node leads the system group, until ctx ends.
func (s *Scheduler) Run(ctx context.Context) {
	s.node.Jobs.Run(ctx, jobs.Job{Name: "back up the metadata"}, jobs.Schedule{
		Leads: jobs.Leads(s.node.System.Log), Every: firstBackup, Round: s.saveIfDue,
		Next: func() time.Duration { return s.nextLook },
	})
}

// Status returns what this node knows about backups, without a request to the bucket.
func (s *Scheduler) Status() *admin.BackupStatus {
	return s.record.status(s.node.Config.Every.Duration)
}

// checkpointName names the state checkpoint that a backup uploads.
const checkpointName = "backup"

// firstBackup is the minimum time from a hub's start to its first backup, and the pause after a failure.
const firstBackup = time.Minute

// untilBackup returns the time until the next backup is due, given when the oldest and the newest began. A new hub's
// interval doubles until it reaches every. A backup from the future may be of any age.
func untilBackup(oldest, newest time.Time, every time.Duration, now time.Time) time.Duration {
	if newest.Sub(now) > firstBackup {
		return 0
	}
	interval := min(every, max(newest.Sub(oldest).Abs(), firstBackup))
	return min(newest.Add(interval).Sub(now), every)
}

// saveIfDue takes the schedule from the backups in the bucket, so restarts and changes of leader do not delay it.
func (s *Scheduler) saveIfDue(ctx context.Context) error {
	s.nextLook = 0
	if names, err := backup.List(ctx, s.node.Bucket.Plain); err == nil && len(names) > 0 {
		newest := names[len(names)-1]
		oldest, last := s.takenAt(ctx, names[0]), s.takenAt(ctx, newest)
		s.record.saw(newest, last)
		s.nextLook = untilBackup(oldest, last, s.node.Config.Every.Duration, s.node.Host.Now())
	}
	if s.nextLook > 0 && !s.newlyPromoted(ctx) {
		return nil
	}
	s.nextLook = firstBackup
	return s.SaveAndLog(ctx)
}

// takenAt returns when a backup began, or the zero time if its manifest cannot be read.
func (s *Scheduler) takenAt(ctx context.Context, name string) time.Time {
	m, _ := backup.Read(ctx, s.node.Bucket.Plain, name)
	return m.Taken
}

// SaveAndLog is Save for a backup that nobody has asked for.
func (s *Scheduler) SaveAndLog(ctx context.Context) error {
	name, err := s.Save(ctx)
	if err == nil {
		s.node.Host.Log.Info("metadata saved", "backup", name)
	}
	return err
}

// Save makes a backup, prunes old ones, and returns the new one's name. What the bucket refuses to delete appears in the status.
func (s *Scheduler) Save(ctx context.Context) (name string, err error) {
	if err := s.mu.Acquire(ctx); err != nil {
		return "", err
	}
	defer s.mu.Unlock()
	var leftover error
	began := s.node.Host.Now()
	defer func() {
		if ctx.Err() == nil {
			s.record.attempted(name, began, cmp.Or(err, leftover))
		}
	}()
	named, err := backup.NextTime(ctx, s.node.Bucket.Plain, began) // records from here on may be missing from the backup
	if err != nil {
		return "", err
	}
	system := s.node.System.Group
	if err := system.Sync(ctx); err != nil { // another node may lead it, and be ahead
		return "", err
	}
	if err := s.node.System.SealEarlierSecrets(ctx); err != nil {
		return "", err
	}
	from, err := datadir.OwnFiles(s.node.Dir, s.node.System.SealsAuthority())
	if err != nil {
		return "", err
	}
	// The system group goes first, so that every namespace it lists has a state in the backup.
	databases := map[string]any{}
	checkpoint := func(g *raftgroup.Group) (err error) {
		as := path.Join(g.Dir, "state", "live")
		if databases[as], err = g.Checkpoint(checkpointName); err != nil {
			return err
		}
		dir, err := datadir.Sub(s.node.Dir, path.Join(g.Dir, "state", checkpointName))
		from = append(from, backup.Source{Path: as, Dir: dir})
		return err
	}
	if err := checkpoint(system); err != nil {
		return "", err
	}
	defer system.State.Forget(checkpointName)
	if err := s.node.Namespaces.ServeAll(ctx); err != nil {
		return "", err
	}
	for _, n := range s.node.Namespaces.All() {
		if err := n.WhileServed(ctx, n.Sync); err != nil {
			return "", err
		}
		release, err := n.UseFiles()
		if err != nil {
			return "", err
		}
		defer release()
		if err := checkpoint(n.Group); err != nil {
			return "", err
		}
		defer n.State.Forget(checkpointName)
	}
	if name, err = s.upload(ctx, began, named, from, databases); err != nil {
		return "", err
	}
	oldest, err := s.prune(ctx)
	if oldest.IsZero() && err != nil {
		return "", err
	}
	if err != nil {
		leftover = fmt.Errorf("it is saved, but what it replaces was not all deleted: %w", err)
	}
	return name, s.announceOldest(ctx, oldest)
}

// announceOldest tells each namespace when the oldest backup began, so that it can delete the packs that it had condemned by
// then. That time says nothing to a namespace whose own has been set back since.
func (s *Scheduler) announceOldest(ctx context.Context, began time.Time) error {
	positions := sync.OnceValue(func() logPositions { // without them, nothing is deleted
		names, _ := backup.List(ctx, s.node.Bucket.Plain)
		if len(names) == 0 {
			return logPositions{}
		}
		p, _ := readPositions(ctx, s.node.Bucket.Plain, names[0])
		return p
	})
	return s.node.Namespaces.ProposeToEach(ctx, s.node.System.Now(), func(n *serving.Namespace) namespace.Op {
		corrected := clockOf(n).CorrectedBy
		if corrected != 0 && positions().Newest[n.Stream].Index < corrected {
			return &namespace.Saved{Oldest: namespace.KeepAll}
		}
		return &namespace.Saved{Oldest: fabric.Time(began.UnixNano())}
	})
}

// upload saves checkpoints together with the positions of their logs.
func (s *Scheduler) upload(
	ctx context.Context, began, named time.Time, from []backup.Source, databases map[string]any,
) (name string, _ error) {
	positions, err := positionsOf(s.node.Bucket.Owned.Generation, s.rollback.groups()).source()
	if err != nil {
		return "", err
	}
	if err := s.rollback.Look(ctx); err != nil { // while the newest backup may still be the lost hub's
		return "", err
	}
	s.rollback.own.setNewest("") // the backup appears before its name is known, and may appear despite an error
	name, err = s.saver.SaveNamed(ctx, s.node.Bucket.Plain, s.node.Bucket.Owned.Cluster, began, named, append(from, positions), databases)
	if err == nil && s.rollback.isOnlyNode() {
		s.rollback.own.setNewest(name)
	}
	return name, err
}

// prune deletes what a new backup replaces, and returns the time of the oldest one left. All backups stay while a restore
// or a rollback is unconfirmed, because the operator may need another. As in backup.Prune, a time that is not zero is valid
// despite an error.
func (s *Scheduler) prune(ctx context.Context) (oldest time.Time, _ error) {
	var leftover error
	if r, promoted := s.predecessor(); promoted {
		if err := s.adoptGarbage(ctx, r); err != nil {
			return oldest, err
		}
		leftover = r.DeleteStreams(ctx)
	}
	if !s.rollback.AnyUnconfirmed() {
		oldest, err := backup.Prune(ctx, s.node.Bucket.Plain, s.node.Config.Keep)
		return oldest, cmp.Or(err, leftover, replica.DeleteOwnLogs(ctx, s.node.Bucket.Plain, s.node.Bucket.Owned.Generation))
	}
	names, err := backup.List(ctx, s.node.Bucket.Plain)
	if len(names) > 0 {
		m, unreadable := backup.Read(ctx, s.node.Bucket.Plain, names[0])
		oldest, err = m.Taken, unreadable
	}
	return oldest, cmp.Or(err, leftover)
}

// adoptGarbage takes over the packs that the earlier hub had collected, but not yet deleted from this bucket. That hub's
// streams stay until it is done. After a takeover, the confirmation does it.
func (s *Scheduler) adoptGarbage(ctx context.Context, earlier replica.Replica) error {
	if streams, err := earlier.Streams(ctx); len(streams) == 0 {
		return err
	}
	for _, n := range s.node.Namespaces.All() {
		if s.rollback.Unconfirmed(n) {
			continue
		}
		adopt := func(ctx context.Context) error { return n.Collector.Adopt(ctx, n.Log.Anywhere()) }
		if err := n.WhileServed(ctx, adopt); err != nil {
			return err
		}
	}
	return nil
}

// predecessor returns the replica in the hub's own bucket from which it was promoted, if it was.
func (s *Scheduler) predecessor() (_ replica.Replica, promoted bool) {
	n := s.node.System.Promotions()
	return replica.Replica{Stored: s.node.Bucket.Stored, Plain: s.node.Bucket.Plain, Promotions: n - 1}, n > 0
}

// newlyPromoted reports whether the bucket's backups, if it has any, are all of an earlier hub.
func (s *Scheduler) newlyPromoted(ctx context.Context) bool {
	r, promoted := s.predecessor()
	if !promoted {
		return false
	}
	streams, _ := r.Streams(ctx)
	return len(streams) > 0
}

// record is what this node has learned about backups. It spares the status a request to the bucket.
type record struct {
	mu      sync.Mutex // guards the fields below
	newest  string
	last    time.Time // when it began
	failure string
}

// saw records that a backup exists. A newer one than was known ends a failure: another node may have made it.
func (r *record) saw(name string, began time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if name > r.newest && !began.IsZero() {
		r.newest = name
		r.last = began
		r.failure = ""
	}
}

// attempted records the outcome of a backup.
func (r *record) attempted(name string, began time.Time, err error) {
	r.saw(name, began)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failure = ""; err != nil {
		r.failure = err.Error()
	}
}

func (r *record) status(every time.Duration) *admin.BackupStatus {
	r.mu.Lock()
	defer r.mu.Unlock()
	return &admin.BackupStatus{Last: r.last, Every: every, Error: r.failure}
}
