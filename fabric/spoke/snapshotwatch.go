package spoke

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// Of what a kernel has cached of a snapshot, only permissions become wrong. So it may keep the rest through recalls, evictions and
// changes of leader, and must drop it only when access ends.

const (
	// accessCheckEvery is the time between checks that a watched snapshot may still be used, and accessCheckTime bounds one.
	accessCheckEvery = time.Second
	accessCheckTime  = 5 * time.Second
)

// snapshotAccess is whether a snapshot's portal may be used, or why not.
type snapshotAccess int

const (
	accessAllowed snapshotAccess = iota
	accessLapsed
	accessRemoved
)

// snapshotWatch tells an observer of a snapshot's portal when access ends.
type snapshotWatch struct {
	p         *portal
	o         fabric.Observer
	withdrawn chan struct{} // capacity 1
	// mark and markBefore say which changes of permissions the observer has been told of, once and twice.
	mark, markBefore uint64
}

// watchSnapshot is Watch for the portal of a snapshot.
func (p *portal) watchSnapshot(o fabric.Observer) (fabric.Watcher, func()) {
	w := &snapshotWatch{p: p, o: o, withdrawn: make(chan struct{}, 1)}
	_, w.mark, _ = p.snapshot.Changes(0)
	w.markBefore = w.mark
	from, leave := p.slot.observers.Add(w)
	ctx, cancel := context.WithCancel(context.Background())
	go w.run(ctx)
	return from, func() {
		leave()
		cancel()
	}
}

// Invalidate implements fabric.Observer. A portal's slot never calls it.
func (w *snapshotWatch) Invalidate(ctx context.Context, _ []fabric.Key) error {
	return w.InvalidateAll(ctx)
}

// InvalidateAll implements fabric.Observer. It leaves the work to run, which has no deadline: a kernel may have millions
// of inodes, and would keep those that it was not told of.
func (w *snapshotWatch) InvalidateAll(context.Context) error {
	select {
	case w.withdrawn <- struct{}{}:
	default:
	}
	return nil
}

func (w *snapshotWatch) run(ctx context.Context) {
	tick := time.NewTicker(accessCheckEvery)
	defer tick.Stop()
	for was := accessAllowed; ; {
		select {
		case <-ctx.Done():
			return
		case <-w.withdrawn:
		case <-tick.C:
			w.dropChangedPermissions(ctx)
			before := was
			if was = w.check(ctx, was); was == before || was == accessAllowed {
				continue
			}
		}
		if err := w.o.InvalidateAll(ctx); err != nil && ctx.Err() == nil {
			w.p.s.env.Log.Warn("full kernel cache invalidation failed", "portal", w.p.name, "err", err)
		}
	}
}

// dropChangedPermissions tells the observer of each change twice, because a reply with the old permissions may have been on its way
// the first time.
func (w *snapshotWatch) dropChangedPermissions(ctx context.Context) {
	inos, mark, known := w.p.snapshot.Changes(w.markBefore)
	keys := make([]fabric.Key, len(inos))
	for i, ino := range inos {
		keys[i] = fabric.Key{Kind: fabric.KeyAttr, Ino: ino}
	}
	var err error
	if !known {
		err = w.o.InvalidateAll(ctx)
	} else if len(keys) > 0 {
		err = w.o.Invalidate(ctx, keys)
	}
	if err == nil {
		w.markBefore, w.mark = w.mark, mark
	}
}

// check returns the present access. It also takes the right on the header again if that was lost, since the kernel may
// make no call that would.
func (w *snapshotWatch) check(ctx context.Context, was snapshotAccess) snapshotAccess {
	p := w.p
	if _, lapsed := p.Lapsed(); lapsed {
		if _, stale := p.Stale(); !stale {
			return accessLapsed
		}
	}
	if was == accessRemoved && p.snapshot.Removed() || p.current() == &withdrawn {
		return was
	}
	ctx, cancel := context.WithTimeout(ctx, accessCheckTime)
	defer cancel()
	if _, err := p.snapshot.Header(ctx, p.resolver().Resolver, p.snapshot.Root); fabric.CodeOf(err) == fabric.Stale {
		return accessRemoved
	}
	return accessAllowed
}
