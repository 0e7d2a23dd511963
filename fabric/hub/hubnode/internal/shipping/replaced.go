package shipping

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/rescue"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage"
)

// This file has the last duties of a hub that was replaced. It serves nobody meanwhile.

const (
	// lastBackupTime bounds the last backup.
	lastBackupTime = 10 * time.Minute
	// lastReplayTime bounds the replay of the hub's own logs.
	lastReplayTime = 10 * time.Minute
	// lastQuorumTime is how long the nodes wait for each other.
	lastQuorumTime = 30 * time.Second
	// successorLooks is for how many times FenceEvery the successor may fail or be silent.
	successorLooks = 60
)

var errNoProgress = errors.New("gave up waiting")

// SaveLostChanges parks the files that the successor lacks at that hub. Before that it makes one last backup, from which they can be
// exported if the successor is out of reach. What is left undone is tried again at the next start.
func (sh *Service) SaveLostChanges(ctx context.Context) {
	err := sh.once(ctx, replica.Saved, sh.makeLastBackup)
	err = errors.Join(err, sh.once(ctx, replica.Parked, sh.parkLostFiles))
	var absent []string
	if err == nil {
		absent, err = sh.Fence.inOwnBucket().ReadAbsent(ctx)
	}
	switch {
	case err != nil:
		sh.slog.Error("the new hub may still lack files; keep the data directory, and start this node again", "err", err)
	case len(absent) > 0:
		sh.slog.Error("the new hub lacks whole namespaces; save each with 'spokefs hub export' before this machine becomes its standby",
			"namespaces", absent)
	default:
		sh.slog.Info("nothing is left to hand to the new hub; to make this machine its standby, move the data directory away and run " +
			"'spokefs hub standby'")
	}
}

// once takes a step if this node leads, and otherwise takes part in the groups until the leader has. take must record the step.
func (sh *Service) once(ctx context.Context, step replica.Step, take func(context.Context) error) error {
	promotion, led := sh.Fence.inOwnBucket(), sh.deps.Boot()
	for {
		if taken, err := promotion.Has(ctx, step); taken || err != nil {
			return err
		}
		if _, ours, _ := sh.node.System.Log.Leading(); ours {
			return take(ctx)
		}
		if sh.node.System.Log.Leader().ID != "" {
			led = sh.deps.Boot()
		} else if sh.deps.Boot().Sub(led) > lastQuorumTime {
			return errors.New("most of the hub's nodes are down: start them together")
		}
		if err := sh.node.Namespaces.ServeAll(ctx); err != nil {
			return err
		}
		if !retry.Sleep(ctx, ShipEvery) {
			return ctx.Err()
		}
	}
}

func (sh *Service) makeLastBackup(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, lastBackupTime)
	defer cancel()
	name, err := sh.node.Backup(ctx)
	if err != nil {
		return err
	}
	sh.slog.Info("the last backup is saved; 'spokefs hub export' can read it", "backup", name)
	return sh.Fence.inOwnBucket().Record(ctx, replica.Saved)
}

// parkLostFiles goes on as long as the successor keeps answering.
func (sh *Service) parkLostFiles(ctx context.Context) error {
	if !sh.cfg.Standby.Enabled() {
		return errors.New("the config needs its [hub.standby] to find the new hub")
	}
	replayed, errs := sh.replayOwnLogs(ctx) // first, so that its time does not count against the successor
	if len(replayed) == 0 && len(errs) > 0 {
		return errors.Join(errs...)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	patience := time.AfterFunc(successorLooks*FenceEvery, func() { cancel(errNoProgress) })
	defer patience.Stop()
	progress := func() { patience.Reset(successorLooks * FenceEvery) }

	var outcome replica.Outcome
	if err := keepTrying(ctx, func() (err error) {
		outcome, err = sh.Fence.inStandbyBucket().ReadOutcome(ctx)
		return err
	}); err != nil {
		err = fmt.Errorf("the standby's bucket does not say that the promotion has finished: %w", err)
		return errors.Join(append(errs, err)...)
	}
	var absent []string
	for _, n := range replayed {
		copied := outcome.Streams[n.Stream]
		if copied.Sealed {
			continue
		}
		if err := sh.parkNamespace(ctx, n, copied.AsOf, progress); errors.Is(err, rescue.ErrNoNamespace) {
			absent = append(absent, n.Namespace)
		} else if err != nil {
			errs = append(errs, err)
		}
	}
	if len(errs) > 0 {
		return errors.Join(errs...)
	}
	return sh.Fence.inOwnBucket().RecordParked(ctx, absent)
}

// replayOwnLogs waits until this node's state has every change that the hub has committed. It returns the namespaces for which that is
// so, and the errors of the others.
func (sh *Service) replayOwnLogs(ctx context.Context) (replayed []*serving.Namespace, errs []error) {
	ctx, cancel := context.WithTimeout(ctx, lastReplayTime)
	defer cancel()
	if err := errors.Join(sh.node.System.Sync(ctx), sh.node.Namespaces.ServeAll(ctx)); err != nil {
		return nil, []error{fmt.Errorf("open this hub's namespaces: %w", err)}
	}
	all := sh.node.Namespaces.All()
	failed := make([]error, len(all))
	var replays sync.WaitGroup
	for i, n := range all { // together, so that one that is stuck leaves the others their time
		replays.Go(func() { failed[i] = n.WhileServed(ctx, n.Sync) })
	}
	replays.Wait()
	for i, n := range all {
		if failed[i] != nil {
			errs = append(errs, fmt.Errorf("open the namespace %s: %w", n.Namespace, failed[i]))
		} else {
			replayed = append(replayed, n)
		}
	}
	return replayed, errs
}

func (sh *Service) parkNamespace(ctx context.Context, n *serving.Namespace, copied time.Time, progress func()) error {
	if sh.Bars(n.Namespace) != "" {
		return rescue.ErrNoNamespace
	}
	successor, err := sh.node.Dial(sh.cfg.Standby.Address)
	if err != nil {
		return err
	}
	defer successor.Close()
	from := rescue.Namespace{Info: n.Info, View: n.State.View, Fetch: n.Engine.FetchOnce, Copied: copied, Progress: progress}
	var files int
	err = keepTrying(ctx, func() (err error) {
		files, err = from.Park(ctx, successor)
		return err
	})
	if err != nil {
		return fmt.Errorf("park the files of %s at %s: %w", n.Namespace, sh.cfg.Standby.Address, err)
	}
	if files > 0 {
		sh.slog.Warn("parked files at the new hub, which lacked them", "namespace", n.Namespace, "files", files)
	}
	return nil
}

// keepTrying repeats a call while it fails with an error that may pass, until ctx ends.
func keepTrying(ctx context.Context, call func() error) error {
	for wait := time.Duration(0); ; {
		err := call()
		mayPass := errors.Is(err, storage.ErrNotExist) || errors.Is(err, storage.ErrUnavailable) ||
			slices.Contains([]fabric.Code{fabric.Unavailable, fabric.Unknown, fabric.Fenced}, fabric.CodeOf(err))
		if mayPass && (retry.Backoff{First: FenceEvery / 8, Max: FenceEvery}).Wait(ctx, &wait) {
			continue
		}
		if err != nil && ctx.Err() != nil {
			return fmt.Errorf("%w (%w)", context.Cause(ctx), err)
		}
		return err
	}
}
