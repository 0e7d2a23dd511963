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
	Create   snapshotCreate   `cmd:"" help:"Keep a namespace, or a directory of it, as it is now."`
	List     snapshotList     `cmd:"" help:"List the snapshots of a namespace."`
	Remove   snapshotRemove   `cmd:"" help:"Remove a snapshot."`
	Restore  snapshotRestore  `cmd:"" help:"Bring a file or tree back from a snapshot, without copying its bytes."`
	Schedule snapshotSchedule `cmd:"" help:"Show or set when snapshots are taken, and which are kept."`
}

type snapshotCreate struct {
	target
	Namespace string `arg:"" help:"NAMESPACE, or NAMESPACE:/path for one directory."`
	Name      string `arg:"" help:"It is then at .snapshot/NAME of every directory that it has, over every protocol."`
	Crash     bool   `help:"Do not wait for what is written at spokes and not published yet."`
}

// Run implements the command.
func (c *snapshotCreate) Run(ctx context.Context) error {
	p, ok := parsePlace(c.Namespace)
	if !ok {
		p = place{c.Namespace, "/"}
	}
	return c.node().TakeSnapshot(ctx, admin.Snapshot{Namespace: p.portal, Path: p.path, Name: c.Name, Crash: c.Crash})
}

type snapshotList struct {
	target
	Namespace string `arg:""`
}

// Run implements the command.
func (c *snapshotList) Run(ctx context.Context) error {
	all, err := c.node().Snapshots(ctx, c.Namespace)
	if err != nil {
		return err
	}
	rows := [][]string{{"SNAPSHOT", "PATH", "TAKEN", "BY"}}
	for _, s := range all {
		by := "hand"
		if s.Auto {
			by = "schedule"
		}
		rows = append(rows, []string{s.Name, s.Path, time.Unix(0, int64(s.Taken)).Format(time.DateTime), by})
	}
	table(rows)
	return nil
}

type snapshotRemove struct {
	target
	Namespace string `arg:""`
	Name      string `arg:""`
}

// Run implements the command.
func (c *snapshotRemove) Run(ctx context.Context) error {
	return c.node().DropSnapshot(ctx, admin.Snapshot{Namespace: c.Namespace, Name: c.Name})
}

type snapshotRestore struct {
	target
	Path     string `arg:"" help:"portal:/path, as it was called then."`
	Snapshot string `arg:""`
	To       string `help:"Path in the portal to put it at. Default: where it was. Files there are replaced, others stay." placeholder:"/PATH"`
}

// Run implements the command.
func (c *snapshotRestore) Run(ctx context.Context) error {
	p, err := mustPlace(c.Path)
	if err != nil {
		return err
	}
	return c.node().Restore(ctx, admin.Restore{Portal: p.portal, Path: p.path, Snapshot: c.Snapshot, To: c.To})
}

type snapshotSchedule struct {
	target
	Namespace string            `arg:""`
	Keep      map[string]uint32 `help:"Keep the first snapshot of each of the last COUNT periods of that length that had one. May be given several times; one is taken in each of the shortest periods." placeholder:"1h=24"`
	Never     bool              `help:"Take none from now on; those there are stay."`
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
		return c.node().SetSchedule(ctx, s)
	}
	s, err := c.node().Schedule(ctx, c.Namespace)
	if err != nil {
		return err
	}
	rows := [][]string{{"EVERY", "KEEP"}}
	for _, t := range s.Tiers {
		rows = append(rows, []string{t.Every.String(), fmt.Sprint(t.Keep)})
	}
	table(rows)
	return nil
}

type historyCmd struct {
	target
	Path string `arg:"" help:"portal:/path"`
}

// Run implements the command.
func (c *historyCmd) Run(ctx context.Context) error {
	p, err := mustPlace(c.Path)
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
	table(rows)
	return nil
}
