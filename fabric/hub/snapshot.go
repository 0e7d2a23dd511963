package hub

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// maxLists bounds the SnapshotDirs that nodes may have rights on; each is asked back when a snapshot
// comes or goes. The others are read again each time.
const maxLists = 16 << 10

// lists are the SnapshotDirs that nodes may know. Namespace.mu guards it.
type lists struct {
	known  map[fabric.Ino]bool
	closed int // changes of the list in progress: no right is given
}

// covers reports whether rights on an inode may be given: on all but some SnapshotDirs, since a snapshot
// changes those of all directories at once. mu is held.
func (l *lists) covers(ino fabric.Ino) bool {
	if ino.Snapshot() != fabric.SnapshotNames || l.known[ino] {
		return true
	}
	if l.closed > 0 || len(l.known) >= maxLists {
		return false
	}
	if l.known == nil {
		l.known = map[fabric.Ino]bool{}
	}
	l.known[ino] = true
	return true
}

// TakeSnapshot keeps a directory as it is. What was written anywhere before the call is in it:
// who has W publishes first. Without flush it has what was published, at once.
func (n *Namespace) TakeSnapshot(ctx context.Context, op *namespace.TakeSnapshot, flush bool) error {
	return n.visit(ctx, func(ctx context.Context, s *Session) error {
		if flush {
			if err := s.published(ctx); err != nil {
				return err
			}
		}
		return s.relist(ctx, op)
	})
}

// takeAuto takes one that is due. A spoke that does not publish in time cannot hold it up.
func (n *Namespace) takeAuto(ctx context.Context, now time.Time) error {
	return n.visit(ctx, func(ctx context.Context, s *Session) error {
		patience, stop := context.WithTimeout(ctx, n.cfg.FlushWait)
		defer stop()
		if err := s.published(patience); err != nil && patience.Err() == nil {
			return err
		}
		name := now.UTC().Format("2006-01-02_15-04-05")
		return s.relist(ctx, &namespace.TakeSnapshot{Name: name, Root: fabric.RootIno, Path: "/", Auto: true})
	})
}

// SetSchedule says when the namespace takes snapshots of itself.
func (n *Namespace) SetSchedule(ctx context.Context, tiers []namespace.Tier) error {
	return n.administer(ctx, &namespace.SetSchedule{Tiers: tiers})
}

// administer commits an op of an operator.
func (n *Namespace) administer(ctx context.Context, op namespace.Op) error {
	_, reign, err := n.leading(ctx)
	if err != nil {
		return err
	}
	res, err := n.own(reign, op)
	if err == nil && res[0].Code != fabric.OK {
		err = res[0].Code
	}
	return err
}

// upkeep takes and drops snapshots by the schedule, sweeps what dropped ones have kept, and goes on
// with quotas that are not all counted.
func (n *Namespace) upkeep(ctx context.Context) {
	tick := time.NewTicker(n.cfg.Upkeep)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		n.mu.Lock()
		leads := n.term != 0
		n.mu.Unlock()
		if !leads {
			continue
		}
		if err := errors.Join(n.holds(ctx), n.scheduled(ctx), n.sweep(ctx), n.adoptions(ctx)); err != nil && ctx.Err() == nil {
			n.deps.Slog.Warn("held files, snapshots or quotas are behind", "err", err)
		}
	}
}

func (n *Namespace) scheduled(ctx context.Context) error {
	var take bool
	var drop []string
	now := n.deps.Wall()
	n.view(func(v kv.View) {
		take, drop = namespace.Due(namespace.SnapshotSchedule(v), slices.Collect(namespace.Snapshots(v)), fabric.Time(now.UnixNano()))
	})
	var errs []error
	if take {
		errs = append(errs, n.takeAuto(ctx, now))
	}
	for _, name := range drop {
		errs = append(errs, n.DropSnapshot(ctx, name))
	}
	return errors.Join(errs...)
}

// sweepStep is how many records one command takes away, so that none holds the others up.
const sweepStep = 256

func (n *Namespace) sweep(ctx context.Context) error {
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

// DropSnapshot removes a snapshot. Files of it that are open may be read until their content is
// collected.
func (n *Namespace) DropSnapshot(ctx context.Context, name string) error {
	return n.visit(ctx, func(ctx context.Context, s *Session) error {
		return s.relist(ctx, &namespace.DropSnapshot{Name: name})
	})
}

// visit lets f work under a session of the hub's own, which gives back at once what is asked of it.
// There is one at a time.
func (n *Namespace) visit(ctx context.Context, f func(ctx context.Context, s *Session) error) (err error) {
	select {
	case n.visits <- struct{}{}:
		defer func() { <-n.visits }()
	case <-ctx.Done():
		return fabric.Canceled
	}
	return n.visitAs(ctx, "(hub)", f)
}

// visitAs is visit for a caller who alone uses that name of a node.
func (n *Namespace) visitAs(ctx context.Context, node string, f func(ctx context.Context, s *Session) error) error {
	s, _, _, lease, err := n.Open(ctx, node, false, namespace.Ticket{})
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { s.giveWay(ctx) })
	wg.Go(func() {
		for t := time.NewTicker(lease.Length / 3); ; {
			select {
			case <-t.C:
				s.Renew(ctx, s.term, nil) // a failure shows at the next call
			case <-ctx.Done():
				t.Stop()
				return
			}
		}
	})
	err = f(ctx, s)
	stop()
	wg.Wait()
	return errors.Join(err, s.Close(context.WithoutCancel(ctx)))
}

// giveWay answers recalls: nothing is kept here.
func (s *Session) giveWay(ctx context.Context) {
	for m, err := range s.Events(ctx) {
		if err != nil {
			return
		}
		if r, ok := m.(*rights.Recall); ok {
			s.Ack(ctx, []rights.Ack{{Ino: r.Ino, Seq: r.Seq}}) // it fails if the session has ended
		}
	}
}

// published returns once all that was written under W before the call is here. Writers go on: what
// they write meanwhile is in the snapshot or not, file by file.
// What is held stays as it is.
func (s *Session) published(ctx context.Context) error {
	asked := map[fabric.Ino]bool{}
	for range s.n.cfg.Races {
		var wants []rights.Want
		more := false // a directory's recall brings the inodes made in it, which are under W again
		s.n.view(func(v kv.View) {
			for ino := range namespace.WRights(v) {
				if !asked[ino] {
					a, _ := namespace.GetAttr(v, ino)
					asked[ino], more = true, more || a.Type == fabric.TypeDir
					wants = append(wants, rights.Want{Ino: ino, Right: rights.R, Wait: true})
				}
			}
		})
		if err := s.grown(ctx); err != nil {
			return err
		}
		for some := range slices.Chunk(wants, s.n.cfg.MaxWants) {
			if _, _, err := s.rights(ctx, some); err != nil {
				return err
			}
		}
		if !more {
			break
		}
	}
	return nil
}

// relist commits a change of the list of snapshots while nobody knows any SnapshotDir.
func (s *Session) relist(ctx context.Context, op namespace.Op) error {
	n := s.n
	n.mu.Lock()
	n.lists.closed++
	marks := make([]rights.Intent, 0, len(n.lists.known))
	for ino := range n.lists.known {
		marks = append(marks, rights.Intent{Ino: ino, Dir: true})
	}
	n.mu.Unlock()
	defer func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.lists.closed--
	}()
	slices.SortFunc(marks, func(a, b rights.Intent) int { return cmp.Compare(a.Ino, b.Ino) })
	err := s.alone(ctx, marks, op)
	n.mu.Lock()
	for _, m := range marks { // who waited for a right has it now
		if len(n.table.Holders(m.Ino)) == 0 {
			delete(n.lists.known, m.Ino)
		}
	}
	n.mu.Unlock()
	return err
}
