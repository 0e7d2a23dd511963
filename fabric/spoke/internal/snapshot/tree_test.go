package snapshot

import (
	"context"
	"log/slog"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
)

const taken fabric.Time = 1000

var root = fabric.RootIno.In(3)

// liveHub has a snapshot's header, and answers all other questions with the mode 0o755.
type liveHub struct {
	Live
	header namespace.Inode
	err    error
}

func (h *liveHub) LoadInode(context.Context, fabric.Ino, bool) (namespace.Inode, error) {
	return h.header, h.err
}

func (h *liveHub) Stat(_ context.Context, ino fabric.Ino) (fabric.Attr, error) {
	return fabric.Attr{Ino: ino, Mode: 0o755}, nil
}

func (*liveHub) MayBeStale() bool { return false }

func newTrees(t *testing.T) *Trees {
	e := env.New(func() fabric.Instant { return 0 }, nil, slog.New(slog.DiscardHandler))
	t.Cleanup(func() {
		e.Stop()
		e.Wait()
	})
	return NewTrees(Deps{Env: e, Access: func(context.Context, namespace.AccessQuery) (none namespace.AccessPage, _ error) {
		return none, fabric.Unsupported
	}})
}

func TestEachCallChecksThatTheSnapshotExists(t *testing.T) {
	tree := newTrees(t).Get(&fabric.Policy{SnapshotRoot: root, SnapshotTaken: taken}, ".")
	for _, c := range []struct {
		name    string
		ino     fabric.Ino
		btime   fabric.Time
		err     error
		want    fabric.Code
		removed bool
	}{
		{"without a catalogue", root, taken, nil, fabric.OK, false},
		{"outside the snapshot", fabric.RootIno, taken, nil, fabric.Stale, false},
		{"removed", root, 0, fabric.Stale, fabric.Stale, true},
		{"unreachable", root, 0, fabric.Unavailable, fabric.Unavailable, true},
		{"brought back by a restore", root, taken, nil, fabric.OK, false},
		{"its number used again", root, taken + 1, nil, fabric.Stale, true},
	} {
		a, err := tree.Stat(t.Context(), &liveHub{header: namespace.Inode{Attr: fabric.Attr{Btime: c.btime}}, err: c.err}, c.ino)
		if fabric.CodeOf(err) != c.want || tree.Removed() != c.removed || (err == nil) != (a.Mode == 0o755) {
			t.Errorf("%s: mode %o, %v, removed: %v; want %v, %v", c.name, a.Mode, err, tree.Removed(), c.want, c.removed)
		}
	}
}

func TestATreeOutlivesItsPortalButNotItsSnapshot(t *testing.T) {
	trees := newTrees(t)
	get := func(taken fabric.Time) *Tree {
		return trees.Get(&fabric.Policy{SnapshotRoot: root, SnapshotTaken: taken}, ".")
	}
	if first := get(taken); get(taken) != first || get(taken+1) == first {
		t.Error("portals must share a tree exactly if they show the same snapshot")
	}
}
