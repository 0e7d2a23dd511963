package hub

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/internal/retry"
)

// maxSnapshotDirs limits the SnapshotDirs on which nodes may have rights, because all of them are recalled when a
// snapshot is taken or dropped. Others are fetched on every use.
const maxSnapshotDirs = 16 << 10

// snapshotDirs tracks the SnapshotDirs that nodes may have cached. Namespace.mu guards it.
type snapshotDirs struct {
	known    map[fabric.Ino]bool // those that a change of snapshots must recall
	changing int                 // snapshot changes in progress, during which no new right is given
}

// admit reports whether rights on an inode may be granted, and if so adds a SnapshotDir to known. Only SnapshotDirs are
// restricted, because a snapshot changes those of all directories at once.
func (l *snapshotDirs) admit(ino fabric.Ino) (mayGrant bool) {
	if ino.Snapshot() != fabric.SnapshotNames || l.known[ino] {
		return true
	}
	if l.changing > 0 || len(l.known) >= maxSnapshotDirs {
		return false
	}
	if l.known == nil {
		l.known = map[fabric.Ino]bool{}
	}
	l.known[ino] = true
	return true
}

// TakeSnapshot takes a snapshot of a directory. With flush, holders of W publish first, so it contains everything
// written anywhere before the call. Without, it contains what was published and does not wait.
func (n *Namespace) TakeSnapshot(ctx context.Context, op *namespace.TakeSnapshot, flush bool) error {
	return n.withOwnSession(ctx, func(ctx context.Context, s *Session) error {
		if err := n.checkUndoRoom(op.Name); err != nil {
			return err
		}
		if flush {
			if err := s.awaitPublished(ctx); err != nil {
				return err
			}
		}
		return s.takeSnapshot(ctx, op)
	})
}

// takeSnapshot commits a snapshot, and then the quotas that a restore from it brings back.
func (s *Session) takeSnapshot(ctx context.Context, op *namespace.TakeSnapshot) error {
	if err := s.freeNextNumbers(ctx); err != nil {
		return err
	}
	if err := s.n.trackAccess(ctx, true); err != nil {
		return err
	}
	if err := s.changeSnapshots(ctx, op); err != nil {
		return err
	}
	n := s.n
	due := false
	n.view(func(v kv.View) { due = namespace.QuotasToSave(v) })
	if !due {
		return nil
	}
	if err := n.administer(ctx, &namespace.SaveQuotas{Snapshot: op.Name}); err != nil { // the snapshot is good without them
		n.deps.Slog.Warn("a snapshot lacks the quotas of its directories", "snapshot", op.Name, "err", err)
	}
	return nil
}

// takeScheduled takes a scheduled snapshot of what is published. It recalls no writer, because a job that is saving would
// then wait for its upload.
func (n *Namespace) takeScheduled(ctx context.Context, now time.Time) error {
	return n.withOwnSession(ctx, func(ctx context.Context, s *Session) error {
		name := now.UTC().Format(fabric.ScheduledSnapshotName)
		return s.takeSnapshot(ctx, &namespace.TakeSnapshot{Name: name, Root: fabric.RootIno, Path: "/", Auto: true})
	})
}

// SetSchedule sets when the namespace takes snapshots by itself.
func (n *Namespace) SetSchedule(ctx context.Context, tiers []namespace.Tier) error {
	return n.administer(ctx, &namespace.SetSchedule{Tiers: tiers})
}

func (n *Namespace) applySchedule(ctx context.Context) error {
	var take bool
	var drop []string
	now := n.deps.Wall()
	n.view(func(v kv.View) {
		logTime := max(fabric.Time(now.UnixNano()), namespace.GetClock(v).Now)
		take, drop = namespace.Due(namespace.SnapshotSchedule(v), slices.Collect(namespace.Snapshots(v)), logTime)
	})
	var failure error
	if take {
		n.noteSchedule(errUnfinished)
		failure = n.takeScheduled(ctx, now)
	}
	n.noteSchedule(failure)
	errs := []error{failure}
	for _, name := range drop {
		errs = append(errs, n.DropSnapshot(ctx, name))
	}
	return errors.Join(errs...)
}

// lateSnapshot is a scheduled snapshot that is due. Namespace.mu guards it.
type lateSnapshot struct {
	since fabric.Instant // when the leader found it due
	why   error          // nil if none is due
}

var errUnfinished = errors.New("it waits for spokes to answer")

// noteSchedule records why a snapshot is still due, or with nil that none is. A new attempt does not hide the last failure.
func (n *Namespace) noteSchedule(why error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case n.lateSnapshot.why == nil:
		n.lateSnapshot = lateSnapshot{n.deps.Boot(), why}
	case why != errUnfinished:
		n.lateSnapshot.why = why
	}
}

// sweepStep is how many records one command deletes, so that it does not delay others.
const sweepStep = 256

func (n *Namespace) sweepSnapshots(ctx context.Context) error {
	for ctx.Err() == nil {
		due := false
		n.view(func(v kv.View) { due = namespace.Unswept(v) })
		if !due {
			return nil
		}
		if err := n.administer(ctx, &namespace.SweepSnapshot{Max: sweepStep}); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// DropSnapshot removes a snapshot, which ends the use of the portals that show it. Files that were opened through a
// SnapshotDir stay readable for removedSnapshotGrace at most.
func (n *Namespace) DropSnapshot(ctx context.Context, name string) error {
	return n.withOwnSession(ctx, func(ctx context.Context, s *Session) error {
		var headers []rights.Intent
		n.view(func(v kv.View) {
			for x := range namespace.Snapshots(v) {
				if x.Name == name {
					headers = append(headers, rights.Intent{Ino: namespace.SnapshotHeader(x.Number)})
				}
			}
		})
		op := &namespace.DropSnapshot{Name: name}
		err := s.changeSnapshots(ctx, op, headers...)
		if err == nil && n.deps.Applied != nil {
			command := &namespace.Command{Wall: fabric.Time(n.deps.Wall().UnixNano()), Ops: []namespace.Op{op}}
			n.deps.Applied(command, &namespace.Result{Ops: []namespace.OpResult{{Code: fabric.OK}}})
		}
		return err
	})
}

// awaitPublished returns once everything written under W before the call is published. Writers continue, so each file
// may or may not include later writes. Held inodes stay as they are.
func (s *Session) awaitPublished(ctx context.Context) error {
	// Recalling a directory brings the inodes created in it, which are under W too. Files come last and only once, because a
	// busy job makes new ones during each upload.
	asked := map[fabric.Ino]bool{}
	for range s.n.cfg.Races {
		before := len(asked)
		if err := s.recallWriters(ctx, asked, true); err != nil {
			return err
		}
		if len(asked) == before {
			break
		}
	}
	var wouldUndo func(kv.View) bool
	s.n.view(func(v kv.View) { wouldUndo = namespace.WatchUndoLogs(v) })
	if err := s.recallWriters(ctx, asked, false); err != nil {
		return err
	}
	// With durable=spoke, a job may have replaced a file before its upload. Only a later upload then makes its changes final.
	for {
		var waiting bool
		s.n.view(func(v kv.View) { waiting = wouldUndo(v) })
		if !waiting {
			return nil
		}
		if !retry.Sleep(ctx, s.n.cfg.Tick) {
			return fabric.Canceled
		}
	}
}

// recallWriters recalls W on the inodes that have a name and are not in asked yet, and adds them to it.
func (s *Session) recallWriters(ctx context.Context, asked map[fabric.Ino]bool, onlyDirs bool) error {
	var wants []rights.Want
	s.n.view(func(v kv.View) {
		for ino := range namespace.WRights(v) {
			a, _ := namespace.GetAttr(v, ino)
			isWantedType := a.Type == fabric.TypeDir || !onlyDirs
			if !asked[ino] && a.Nlink > 0 && isWantedType {
				asked[ino] = true
				wants = append(wants, rights.Want{Ino: ino, Right: rights.R, Wait: true})
			}
		}
	})
	if err := s.awaitCreations(ctx); err != nil {
		return err
	}
	for some := range slices.Chunk(wants, s.n.cfg.MaxWants) {
		if _, _, err := s.acquireRights(ctx, some); err != nil {
			return err
		}
	}
	return nil
}

// changeSnapshots commits a change to the list of snapshots while no node has a SnapshotDir, or the inodes of
// intents, cached.
func (s *Session) changeSnapshots(ctx context.Context, op namespace.Op, intents ...rights.Intent) error {
	n := s.n
	n.mu.Lock()
	n.snapshotDirs.changing++
	for ino := range n.snapshotDirs.known {
		intents = append(intents, rights.Intent{Ino: ino, Dir: true})
	}
	n.mu.Unlock()
	defer func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.snapshotDirs.changing--
	}()
	slices.SortFunc(intents, func(a, b rights.Intent) int { return cmp.Compare(a.Ino, b.Ino) })
	err := s.commitExclusive(ctx, intents, op)
	n.mu.Lock()
	for _, m := range intents { // a request that was waiting may hold a right by now
		if len(n.table.Holders(m.Ino)) == 0 {
			delete(n.snapshotDirs.known, m.Ino)
		}
	}
	n.mu.Unlock()
	return err
}
