package main

import (
	"context"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/namespace"
)

type snapshotCmd struct {
	Create   snapshotCreate   `cmd:"" help:"Take a snapshot of a namespace or a directory tree."`
	List     snapshotList     `cmd:"" help:"List the snapshots of a namespace."`
	Remove   snapshotRemove   `cmd:"" help:"Remove a snapshot."`
	Restore  snapshotRestore  `cmd:"" help:"Restore a file or tree from a snapshot, without copying its data."`
	Schedule snapshotSchedule `cmd:"" help:"Show or set when snapshots are taken, and which are kept."`
}

// snapshotArgs name a snapshot. If there is one argument, it is the name.
type snapshotArgs struct {
	target
	output
	Namespace string `arg:"" help:"NAMESPACE:/PATH, NAMESPACE, or a path on a mount. It may be left out if there is only one namespace."`
	Name      string `arg:"" optional:"" help:"The snapshot's name. It appears as .snapshot/NAME in each of its directories, over every protocol."`
}

// place returns the snapshot's directory, and leaves its name in Name.
func (a *snapshotArgs) place(ctx context.Context) (portalPath, error) {
	return a.namespaceBefore(ctx, a.Namespace, &a.Name, "the snapshot's name")
}

type snapshotCreate struct {
	snapshotArgs
	Crash bool `help:"Do not wait for writes that spokes have not published yet."`
}

// Run implements the command.
func (c *snapshotCreate) Run(ctx context.Context) error {
	p, err := c.place(ctx)
	if err != nil {
		return err
	}
	return c.done(withBar("taking the snapshot", func() error {
		return c.node().TakeSnapshot(ctx, admin.Snapshot{Namespace: p.portal, Path: p.path, Name: c.Name, Crash: c.Crash})
	}))
}

type snapshotList struct {
	namespaceArg
	output
}

// Run implements the command.
func (c *snapshotList) Run(ctx context.Context) error {
	if err := c.resolveNamespace(ctx); err != nil {
		return err
	}
	all, err := c.node().Snapshots(ctx, c.Namespace)
	if err != nil {
		return err
	}
	rows := [][]string{{"SNAPSHOT", "PATH", "TAKEN", "BY"}}
	for _, s := range all {
		by := "operator"
		if s.Auto {
			by = "schedule"
		}
		rows = append(rows, []string{s.Name, s.Path, time.Unix(0, int64(s.Taken)).Format(time.DateTime), by})
	}
	return c.show(each(all, snapshotJSON), func() { table(rows) })
}

type snapshotRemove struct {
	snapshotArgs
}

// Run implements the command.
func (c *snapshotRemove) Run(ctx context.Context) error {
	p, err := c.place(ctx)
	if err != nil {
		return err
	}
	return c.done(c.node().DropSnapshot(ctx, admin.Snapshot{Namespace: p.portal, Name: c.Name}))
}

type snapshotRestore struct {
	target
	output
	Path     string `arg:"" help:"What to restore, as PORTAL:/PATH or a path on a mount, at the time of the snapshot."`
	Snapshot string `arg:"" help:"The snapshot's name."`
	To       string `help:"Destination in the same portal. Default: the original path. Files of the same name are replaced; others stay." placeholder:"PATH"`
}

// Run implements the command.
func (c *snapshotRestore) Run(ctx context.Context) error {
	p, err := c.resolve(ctx, c.Path, inPortal)
	if err != nil {
		return err
	}
	to, err := c.destination(p)
	if err != nil {
		return err
	}
	err = withBar("restoring", func() error {
		return c.node().Restore(ctx, admin.Restore{Portal: p.portal, Path: p.path, Snapshot: c.Snapshot, To: to})
	})
	if fabric.CodeOf(err) == fabric.NotExist && strings.Contains(err.Error(), fmt.Sprintf("snapshot %q of ", c.Snapshot)) {
		return fmt.Errorf("%w; see 'spokefs snapshot list'. "+
			"If it is of a directory that was removed since, read it through 'spokefs portal create --snapshot'", err)
	}
	return c.done(err)
}

// destination returns the path of --to in the portal of from.
func (c *snapshotRestore) destination(from portalPath) (string, error) {
	to, named := parsePortalPath(c.To)
	if !named && c.To != "" && (path.IsAbs(c.To) || from.local != "") {
		to, named = onLocalMount(c.To, noFollow)
	}
	switch {
	case !named:
		return c.To, nil
	case to.portal != "" && to.portal != from.portal:
		return "", fmt.Errorf("--to is in the portal %s, but a restore stays within its own, which is %s", to.portal, from.portal)
	}
	return to.path, nil
}

type snapshotSchedule struct {
	namespaceArg
	output
	Keep  map[string]uint32 `help:"PERIOD=COUNT keeps the first snapshot of each of the last COUNT periods that have one. May be repeated; a snapshot is taken once per shortest period." placeholder:"1h=24"`
	Never bool              `help:"Disable scheduled snapshots. Existing snapshots are kept."`
}

// Run implements the command.
func (c *snapshotSchedule) Run(ctx context.Context) error {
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
	if len(s.Tiers) == 0 && c.Never {
		if old, err := c.node().Schedule(ctx, c.Namespace); err == nil && len(old.Tiers) == 0 {
			notef("namespace %s has no schedule to end", c.Namespace)
		}
	}
	if len(s.Tiers) > 0 || c.Never {
		return c.done(c.node().SetSchedule(ctx, s))
	}
	s, err := c.node().Schedule(ctx, c.Namespace)
	if err != nil {
		return err
	}
	rows := [][]string{{"EVERY", "KEEP"}}
	for _, t := range s.Tiers {
		rows = append(rows, []string{t.Every.String(), fmt.Sprint(t.Keep)})
	}
	return c.show(each(s.Tiers, tierJSON), func() { table(rows) })
}

type historyCmd struct {
	target
	output
	Path string `arg:"" help:"The file, as PORTAL:/PATH or a path on a mount."`
}

// Run implements the command.
func (c *historyCmd) Run(ctx context.Context) error {
	p, err := c.resolve(ctx, c.Path, inPortal)
	if err != nil {
		return err
	}
	all, err := c.node().History(ctx, p.portal, p.path)
	if err != nil {
		return err
	}
	rows := [][]string{{"MODIFIED", "SIZE", "SNAPSHOTS"}}
	for _, v := range all {
		in := strings.Join(v.Snapshots, " ")
		if in == "" {
			in = "(now)"
		}
		rows = append(rows, []string{time.Unix(0, int64(v.Attr.Mtime)).Format(time.DateTime), fmt.Sprint(v.Attr.Size), in})
	}
	return c.show(each(all, fileVersionJSON), func() { table(rows) })
}
