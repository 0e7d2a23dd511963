package hubnode

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/systemgroup"
	"github.com/spokefs/spokefs/fabric/system"
)

const (
	// catalogueEvery is the time between looks for portals that lack a catalogue.
	catalogueEvery = time.Second
	// catalogueRetry is the pause after a catalogue could not be written.
	catalogueRetry = time.Minute
)

// cataloguer writes the catalogues of a namespace's portals that show a snapshot. A portal works without its catalogue, only
// at a higher cost.
type cataloguer struct {
	*env
	system *systemgroup.Group
	n      *serving.Namespace
	turn   chan struct{} // lets a node write one catalogue at a time, which bounds its memory

	failed map[catalogueID]catalogueFailure
}

type catalogueID struct {
	dir   fabric.Ino
	taken fabric.Time
}

type catalogueFailure struct {
	at       fabric.Instant
	err      error
	repeated bool
}

func (f catalogueFailure) final() bool { return fabric.CodeOf(f.err) == fabric.TooBig }

// round returns the repeated failures that a later round may overcome.
func (c *cataloguer) round(ctx context.Context) error {
	var errs []error
	failed := map[catalogueID]catalogueFailure{} // without those whose portals are gone
	for _, p := range c.snapshotPortals() {
		id := catalogueID{p.SnapshotRoot, p.SnapshotTaken}
		f, known := c.failed[id]
		if !known || !f.final() && c.deps.Boot().Sub(f.at) >= catalogueRetry {
			if f.err = c.write(ctx, &p); f.err == nil || ctx.Err() != nil {
				continue
			}
			f.at = c.deps.Boot()
			c.slog.Warn("cannot write a portal's catalogue; nodes ask the hub for each file instead", "portal", p.Name, "err", f.err)
			f.repeated = known
		}
		failed[id] = f
		if f.repeated && !f.final() {
			errs = append(errs, fmt.Errorf("portal %s: %w", p.Name, f.err))
		}
	}
	c.failed = failed
	return errors.Join(errs...)
}

func (c *cataloguer) snapshotPortals() (all []system.Portal) {
	v, done := c.system.State.View()
	defer done()
	for p := range system.Portals(v) {
		if p.Snapshot != "" && p.Namespace == c.n.Info.Name {
			all = append(all, p)
		}
	}
	return all
}

// write writes a portal's catalogue, unless it exists or its snapshot is gone.
func (c *cataloguer) write(ctx context.Context, p *system.Portal) error {
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	began := c.deps.Boot()
	err := c.n.Engine.WriteCatalogue(ctx, p.SnapshotRoot, p.SnapshotTaken)
	switch fabric.CodeOf(err) {
	case fabric.OK:
		c.slog.Info("catalogue written", "portal", p.Name, "snapshot", p.Snapshot, "took", c.deps.Boot().Sub(began))
	case fabric.Exist, fabric.NotExist:
	default:
		return err
	}
	return nil
}
