package shipping

import (
	"path"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/datadir"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/raftgroup"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/backup"
)

// isSealed reports whether this node has applied the seal of a planned switch.
func isSealed(s hub.State) bool {
	v, done := s.View()
	defer done()
	return replica.IsSealed(v)
}

// shippedGroup implements replica.Group.
type shippedGroup struct {
	*env
	*raftgroup.Group
	raftgroup.LogReader
	checkpoint string // the name of its checkpoints, which no other user of the group has
}

// Applied implements replica.Group.
func (g *shippedGroup) Applied() uint64 { return g.State.Applied() }

// Leader implements replica.Group.
func (g *shippedGroup) Leader() replica.Leader {
	l := replica.Leader{ClusterVersion: g.node.System.ClusterVersion(), Standby: g.cfg.Standby.Address, Lease: g.cfg.Lease.Duration}
	l.Term, _, _ = g.Log.Leading()
	if limit := g.cfg.Standby.StopAfter.Duration; limit > 0 {
		l.StopsWithin = limit + g.cfg.Lease.Duration + time.Second // the second is for the drift of clocks
	}
	return l
}

// Checkpoint implements replica.Group. That of the system group comes with the hub's own files.
func (g *shippedGroup) Checkpoint(use func([]backup.Source, map[string]any) error) (err error) {
	name := g.checkpoint
	var from []backup.Source
	if g.Namespace == "" {
		if from, err = datadir.OwnFiles(g.dir, g.node.System.SealsAuthority()); err != nil {
			return err
		}
	}
	database, err := g.Group.Checkpoint(name)
	if err != nil {
		return err
	}
	defer g.State.Forget(name)
	dir, err := datadir.Sub(g.dir, path.Join(g.Dir, "state", name))
	if err != nil {
		return err
	}
	return use(append(from, backup.Source{Path: replica.StatePath, Dir: dir}), map[string]any{replica.StatePath: database})
}

// PacksOf implements replica.Group.
func (g *shippedGroup) PacksOf(cmd []byte) (packs []storage.Object) {
	if g.Namespace == "" {
		return nil
	}
	c, err := namespace.DecodeCommand(cmd)
	if err != nil {
		return nil // it has changed nothing
	}
	for _, op := range c.Ops {
		if end, ok := op.(*namespace.PackEnd); ok {
			packs = append(packs, storage.Object{Key: end.Key, Size: end.Size})
		}
	}
	return packs
}

// WatchPacks implements replica.Group.
func (g *shippedGroup) WatchPacks() func() []string {
	if g.Namespace == "" {
		return func() []string { return nil }
	}
	w := &packWatch{state: g.State}
	w.scan(func(string) {})
	return func() (keys []string) {
		w.scan(func(key string) { keys = append(keys, key) })
		return keys
	}
}

// Needs implements replica.Group. Until a promotion is confirmed, that includes what the lost hub wrote last.
func (g *shippedGroup) Needs(key string) bool {
	if g.Namespace == "" {
		return true
	}
	v, done := g.State.View()
	defer done()
	p, known := namespace.FindPack(v, key)
	return known && p.State != namespace.PackDeleting || namespace.Restored(v) != 0
}

// packWatch finds the packs that were finished since it last looked.
type packWatch struct {
	state hub.State
	next  uint64   // the first number that it has not seen
	open  []uint64 // earlier ones that were not finished
}

func (w *packWatch) scan(finished func(key string)) {
	v, done := w.state.View()
	defer done()
	settled := func(p namespace.Pack) bool {
		if p.Size > 0 {
			finished(p.Key)
		}
		return p.State != namespace.PackOpen
	}
	w.open = slices.DeleteFunc(w.open, func(number uint64) bool {
		p, known := namespace.GetPack(v, number)
		return !known || settled(p)
	})
	for p := range namespace.PacksFrom(v, w.next) {
		w.next = p.Number + 1
		if !settled(p) {
			w.open = append(w.open, p.Number)
		}
	}
}
