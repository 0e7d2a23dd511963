package main

import (
	"context"
	"fmt"
	"strings"
	"time"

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

type snapshotCreate struct {
	target
	output
	Namespace string `arg:"" help:"NAMESPACE, or NAMESPACE:/path for one directory."`
	Name      string `arg:"" help:"The snapshot appears as .snapshot/NAME in each of its directories, over every protocol."`
	Crash     bool   `help:"Do not wait for writes that spokes have not published yet."`
}

// Run implements the command.
func (c *snapshotCreate) Run(ctx context.Context) error {
	p, ok := parsePortalPath(c.Namespace)
	if !ok {
		p = portalPath{c.Namespace, "/"}
	}
	return c.done(withBar("taking the snapshot", func() error {
		return c.node().TakeSnapshot(ctx, admin.Snapshot{Namespace: p.portal, Path: p.path, Name: c.Name, Crash: c.Crash})
	}))
}

type snapshotList struct {
	target
	output
	Namespace string `arg:"" help:"The namespace."`
}

// Run implements the command.
func (c *snapshotList) Run(ctx context.Context) error {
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
	target
	output
	Namespace string `arg:"" help:"The namespace."`
	Name      string `arg:"" help:"The snapshot's name."`
}

// Run implements the command.
func (c *snapshotRemove) Run(ctx context.Context) error {
	return c.done(c.node().DropSnapshot(ctx, admin.Snapshot{Namespace: c.Namespace, Name: c.Name}))
}

type snapshotRestore struct {
	target
	output
	Path     string `arg:"" help:"What to restore, as portal:/path at the time of the snapshot."`
	Snapshot string `arg:"" help:"The snapshot's name."`
	To       string `help:"Destination in the portal. Default: the original path. Files of the same name are replaced; others stay." placeholder:"/PATH"`
}

// Run implements the command.
func (c *snapshotRestore) Run(ctx context.Context) error {
	p, err := requirePortalPath(c.Path)
	if err != nil {
		return err
	}
	return c.done(withBar("restoring", func() error {
		return c.node().Restore(ctx, admin.Restore{Portal: p.portal, Path: p.path, Snapshot: c.Snapshot, To: c.To})
	}))
}

type snapshotSchedule struct {
	target
	output
	Namespace string            `arg:"" help:"The namespace."`
	Keep      map[string]uint32 `help:"PERIOD=COUNT keeps the first snapshot of each of the last COUNT periods that have one. May be repeated; a snapshot is taken once per shortest period." placeholder:"1h=24"`
	Never     bool              `help:"Disable scheduled snapshots. Existing snapshots are kept."`
}

// Run implements the command.
func (c *snapshotSchedule) Run(ctx context.Context) error {
	s := admin.Schedule{Namespace: c.Namespace}
	for period, count := range c.Keep {
		every, err := config.ParseDuration(period)
		if err != nil {
			return fmt.Errorf("--keep: %w", err)
		}
		s.Tiers = append(s.Tiers, namespace.Tier{Every: every, Keep: count})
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
	Path string `arg:"" help:"The file, as portal:/path."`
}

// Run implements the command.
func (c *historyCmd) Run(ctx context.Context) error {
	p, err := requirePortalPath(c.Path)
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
