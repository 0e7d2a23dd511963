package hubnode

import (
	"context"
	"path"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/datadir"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/replica"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/base/longlock"
	"github.com/spokefs/spokefs/storage/backup"
)

// backupScheduler saves a hub's metadata to its bucket: the state of every group, and the certificate authority.
// Together with the packs, that is enough to rebuild the hub.
type backupScheduler struct {
	*env
	bucket     *hubBucket
	system     *systemGroup
	namespaces *servedSet
	opener     *namespaceOpener
	rollback   *rollbackGuard

	mu     longlock.Mutex // one backup at a time
	saver  backup.Saver   // guarded by mu
	record backupRecord

	nextLook time.Duration // after saveIfDue; only its job uses it
}

// checkpointName names the state checkpoint that a backup uploads.
const checkpointName = "backup"

// firstBackup is the minimum time from a hub's start to its first backup, and the pause after a failure.
const firstBackup = time.Minute

// untilBackup returns the time until the next backup is due, given the names of the existing ones. A new hub's interval
// doubles until it reaches every.
func untilBackup(names []string, every time.Duration, now time.Time) time.Duration {
	if len(names) == 0 {
		return 0
	}
	oldest, _ := backup.TimeOf(names[0]) // a name without a time counts as very old
	newest, _ := backup.TimeOf(names[len(names)-1])
	return min(newest.Add(min(every, max(newest.Sub(oldest), firstBackup))).Sub(now), every)
}

// saveIfDue takes the schedule from the backups in the bucket, so restarts and changes of leader do not delay it.
func (s *backupScheduler) saveIfDue(ctx context.Context) error {
	names, err := backup.List(ctx, s.bucket.plain)
	s.record.saw(names...)
	s.nextLook = untilBackup(names, s.cfg.Backup.Every.Duration, s.deps.Now())
	if err == nil && s.nextLook > 0 && !s.newlyPromoted(ctx) {
		return nil
	}
	s.nextLook = firstBackup
	return s.saveAndLog(ctx)
}

func (s *backupScheduler) saveAndLog(ctx context.Context) error {
	name, err := s.save(ctx)
	if err == nil {
		s.slog.Info("metadata saved", "backup", name)
	}
	return err
}

// BackupAtStop makes a last backup of a hub with one node. In a larger hub the remaining nodes keep making backups. An
// unconfirmed restore is not saved, because it may have used the wrong backup. A hub that was replaced is always saved,
// even if ctx has ended.
func (h *Hub) BackupAtStop(ctx context.Context) {
	if h.Replaced() {
		h.shipping.SaveLostChanges(h.life.ctx)
		return
	}
	if len(h.cluster.knownNodes()) > 1 || h.life.ctx.Err() != nil || h.rollback.anyUnconfirmed() {
		return
	}
	if fault := h.bucket.stored.fault(); fault != "" {
		h.slog.Warn("no metadata backup at shutdown: the bucket is failing", "err", fault)
		return
	}
	if err := h.backups.saveAndLog(ctx); err != nil {
		h.slog.Error("metadata backup failed", "err", err)
	}
}

// save makes a backup, prunes old ones, and returns the new one's name.
func (s *backupScheduler) save(ctx context.Context) (name string, err error) {
	if err := s.mu.Acquire(ctx); err != nil {
		return "", err
	}
	defer s.mu.Unlock()
	defer func() {
		if ctx.Err() == nil {
			s.record.attempted(name, err)
		}
	}()
	id, err := s.clusterID()
	if err != nil {
		return "", err
	}
	began := s.deps.Now()
	from, err := datadir.OwnFiles(s.dir)
	if err != nil {
		return "", err
	}
	// The system group goes first, so that every namespace it lists has a state in the backup.
	databases := map[string]any{}
	checkpoint := func(g *group, at string) (err error) {
		as := path.Join(at, "state", "live")
		if databases[as], err = g.checkpoint(checkpointName); err != nil {
			return err
		}
		dir, err := datadir.Sub(s.dir, path.Join(at, "state", checkpointName))
		from = append(from, backup.Source{Path: as, Dir: dir})
		return err
	}
	if err := s.system.sync(ctx); err != nil { // another node may lead it, and be ahead
		return "", err
	}
	if err := checkpoint(s.system.group, "system"); err != nil {
		return "", err
	}
	defer s.system.state.Forget(checkpointName)
	if err := s.opener.serveAll(ctx); err != nil {
		return "", err
	}
	for _, n := range s.namespaces.all() {
		if err := n.whileServed(ctx, n.group.sync); err != nil {
			return "", err
		}
		n.checkpointing.Lock()
		defer n.checkpointing.Unlock()
		if n.removed {
			return "", errRemoved
		}
		if err := checkpoint(n.group, path.Join("namespaces", n.localName)); err != nil {
			return "", err
		}
		defer n.group.state.Forget(checkpointName)
	}
	if name, err = s.upload(ctx, id, began, from, databases); err != nil {
		return "", err
	}
	oldest, err := s.prune(ctx)
	if err != nil {
		return "", err
	}
	return name, s.namespaces.proposeToAll(ctx, s.now(), &namespace.Saved{Oldest: fabric.Time(oldest.UnixNano())})
}

// upload saves checkpoints together with the positions of their logs.
func (s *backupScheduler) upload(
	ctx context.Context, cluster string, began time.Time, from []backup.Source, databases map[string]any,
) (name string, _ error) {
	positions, err := positionsOf(s.bucket.owned.Generation, s.rollback.groups()).source()
	if err != nil {
		return "", err
	}
	if err := s.rollback.look(ctx); err != nil { // while the newest backup may still be the lost hub's
		return "", err
	}
	return s.saver.Save(ctx, s.bucket.plain, cluster, began, append(from, positions), databases)
}

// prune deletes what a new backup replaces, and returns the time of the oldest one left. All backups stay while a restore
// or a rollback is unconfirmed, because the operator may need another.
func (s *backupScheduler) prune(ctx context.Context) (oldest time.Time, _ error) {
	if r, promoted := s.predecessor(); promoted {
		if err := s.adoptGarbage(ctx, r); err != nil {
			return oldest, err
		}
		if err := r.DeleteStreams(ctx); err != nil {
			return oldest, err
		}
	}
	if !s.rollback.anyUnconfirmed() {
		return backup.Prune(ctx, s.bucket.plain, s.cfg.Backup.Keep)
	}
	names, err := backup.List(ctx, s.bucket.plain)
	if len(names) > 0 {
		oldest, _ = backup.TimeOf(names[0])
	}
	return oldest, err
}

// adoptGarbage takes over the packs that the earlier hub had collected, but not yet deleted from this bucket. That hub's
// streams stay until it is done. After a takeover, the confirmation does it.
func (s *backupScheduler) adoptGarbage(ctx context.Context, earlier replica.Replica) error {
	if streams, err := earlier.Streams(ctx); len(streams) == 0 {
		return err
	}
	for _, n := range s.namespaces.all() {
		if s.rollback.unconfirmed(n) {
			continue
		}
		adopt := func(ctx context.Context) error { return n.collector.Adopt(ctx, n.group.log.Anywhere()) }
		if err := n.whileServed(ctx, adopt); err != nil {
			return err
		}
	}
	return nil
}

// predecessor returns the replica in the hub's own bucket from which it was promoted, if it was.
func (s *backupScheduler) predecessor() (_ replica.Replica, promoted bool) {
	n := s.system.promotions()
	return replica.Replica{Stored: s.bucket.stored, Plain: s.bucket.plain, Promotions: n - 1}, n > 0
}

// newlyPromoted reports whether the bucket's backups, if it has any, are all of an earlier hub.
func (s *backupScheduler) newlyPromoted(ctx context.Context) bool {
	r, promoted := s.predecessor()
	if !promoted {
		return false
	}
	streams, _ := r.Streams(ctx)
	return len(streams) > 0
}

// Backups returns the names of the backups in a hub's bucket, oldest first.
func Backups(ctx context.Context, cfg config.Hub, h host.Host) ([]string, error) {
	b, err := hubbucket.OpenDecrypted(ctx, cfg, h)
	if err != nil {
		return nil, err
	}
	return backup.List(ctx, b)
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
			r.last = at
			r.failure = ""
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
