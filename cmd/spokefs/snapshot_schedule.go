package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/term"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/notice"
	"github.com/spokefs/spokefs/internal/plural"
)

type snapshotSchedule struct {
	wholeNamespaceArg
	output
	Keep  map[string]uint32 `help:"PERIOD=COUNT keeps the first snapshot of each of the last COUNT periods that have one. May be repeated; a snapshot is taken once per shortest period." placeholder:"1h=24"`
	Never bool              `help:"Disable scheduled snapshots. Existing snapshots are kept."`
	Yes   bool              `help:"Do not ask at a terminal before snapshots are removed."`
}

// Help is shown by --help.
func (snapshotSchedule) Help() string {
	return `--keep replaces the whole schedule, so repeat the periods that are to stay. The command names the snapshots that
the new schedule removes. At a terminal, it asks first.`
}

// Run implements the command.
func (c *snapshotSchedule) Run(ctx context.Context) error {
	if len(c.Keep) == 0 && !c.Never {
		return c.print(ctx)
	}
	if err := c.resolveNamespace(ctx); err != nil {
		return err
	}
	s := admin.Schedule{Namespace: c.Namespace}
	for period, count := range c.Keep {
		every, err := config.ParseDuration(period)
		if err != nil {
			return fmt.Errorf("--keep: %w", err)
		}
		s.Tiers = append(s.Tiers, namespace.Tier{Every: every, Keep: count})
	}
	if len(s.Tiers) == 0 {
		if old, err := c.node().Schedule(ctx, c.Namespace); err == nil && len(old.Tiers) == 0 {
			notef("namespace %s has no schedule to end", c.Namespace)
		}
	}
	if err := c.confirm(ctx, s.Tiers); err != nil {
		return err
	}
	return c.done(c.node().SetSchedule(ctx, s))
}

// confirm names the snapshots that a schedule would remove, and at a terminal asks whether they may go.
func (c *snapshotSchedule) confirm(ctx context.Context, tiers []namespace.Tier) error {
	all, err := c.node().Snapshots(ctx, c.Namespace)
	if err != nil {
		return err
	}
	if len(tiers) == 0 && slices.ContainsFunc(all, func(s admin.Snapshot) bool { return s.Auto }) {
		notef("the scheduled snapshots stay, and keep their space, until you remove them; see 'spokefs snapshot list %s'", c.Namespace)
	}
	stored := each(all, func(s admin.Snapshot) namespace.Snapshot {
		return namespace.Snapshot{Name: s.Name, Taken: s.Taken, Auto: s.Auto}
	})
	doomed := namespace.Unkept(tiers, stored, fabric.Time(time.Now().UnixNano()))
	notice.List(ctx, "the new schedule removes these snapshots", doomed) // the hub's own warning is then a repeat, and is left out
	if len(doomed) == 0 || c.Yes || c.JSON || !term.IsTerminal(int(os.Stdin.Fd())) {
		return nil
	}
	yes, err := askYes(ctx, fmt.Sprintf("Replace the schedule, and remove %s for good?", plural.Count(len(doomed), "snapshot")))
	if err == nil && !yes {
		return errors.New("nothing was changed")
	}
	return err
}

func (c *snapshotSchedule) print(ctx context.Context) error {
	name, err := c.namespaceAround(ctx, c.Namespace, inNamespace)
	if err != nil {
		return err
	}
	s, err := c.node().Schedule(ctx, name)
	if err != nil {
		return err
	}
	rows := [][]string{{"EVERY", "KEEP"}}
	for _, t := range s.Tiers {
		rows = append(rows, []string{t.Every.String(), fmt.Sprint(t.Keep)})
	}
	return c.show(each(s.Tiers, tierJSON), func() { table(rows) })
}
