package hubnode

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/system"
)

const (
	// catalogueEvery is the time between looks for portals that lack a catalogue.
	catalogueEvery = time.Second
	// catalogueRetry is the pause after a catalogue could not be written.
	catalogueRetry = time.Minute
)

// cataloguer writes the catalogues of the portals that show a snapshot, in the namespaces that this node leads. It
// writes one at a time, which bounds its memory. A portal works without its catalogue, only at a higher cost.
type cataloguer struct {
	*env
	system     *systemGroup
	namespaces *servedSet

	failed map[catalogueID]catalogueFailure
}

type catalogueID struct {
	namespace string
	dir       fabric.Ino
	taken     fabric.Time
}

type catalogueFailure struct {
	at    fabric.Instant
	final bool
}

func (c *cataloguer) run(ctx context.Context) error {
	tick := time.NewTicker(catalogueEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
		failed := map[catalogueID]catalogueFailure{} // without those whose portals are gone
		for _, p := range c.snapshotPortals() {
			id := catalogueID{p.Namespace, p.SnapshotRoot, p.SnapshotTaken}
			if f, ok := c.failed[id]; ok && (f.final || c.deps.Boot().Sub(f.at) < catalogueRetry) {
				failed[id] = f
			} else if err := c.write(ctx, &p); err != nil && ctx.Err() == nil {
				c.slog.Warn("cannot write a portal's catalogue; nodes ask the hub for each file instead", "portal", p.Name, "err", err)
				failed[id] = catalogueFailure{c.deps.Boot(), fabric.CodeOf(err) == fabric.TooBig}
			}
		}
		c.failed = failed
	}
}

func (c *cataloguer) snapshotPortals() (all []system.Portal) {
	v, done := c.system.state.View()
	defer done()
	if system.Level(v) < fabric.VersionSnapshots {
		return nil
	}
	for p := range system.Portals(v) {
		if p.Snapshot != "" {
			all = append(all, p)
		}
	}
	return all
}

// write writes a portal's catalogue, unless there is nothing for this node to do.
func (c *cataloguer) write(ctx context.Context, p *system.Portal) error {
	s, err := c.namespaces.get(p.Namespace)
	if err != nil || !s.engine.Leads() {
		return nil
	}
	began := c.deps.Boot()
	err = s.whileServed(ctx, func(ctx context.Context) error { return s.engine.WriteCatalogue(ctx, p.SnapshotRoot, p.SnapshotTaken) })
	switch fabric.CodeOf(err) {
	case fabric.OK:
		c.slog.Info("catalogue written", "portal", p.Name, "snapshot", p.Snapshot, "took", c.deps.Boot().Sub(began))
	case fabric.Exist, fabric.NotExist:
	default:
		return err
	}
	return nil
}
