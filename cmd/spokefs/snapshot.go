package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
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
		} else if namespace.IsUndoSnapshot(s.Name) {
			by = "restore"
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
	all, err := c.node().Snapshots(ctx, p.portal)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(all, func(s admin.Snapshot) bool { return s.Name == c.Name }); i >= 0 {
		s := all[i]
		if p.path != "/" && p.path != s.Path {
			return fmt.Errorf("snapshot %s is of %s, not of %s; to remove all of it, write %s:%[2]s", s.Name, s.Path, p.path, p.portal)
		}
		notef("removing snapshot %s of %s:%s, taken %s", s.Name, p.portal, s.Path, time.Unix(0, int64(s.Taken)).Format(time.DateTime))
	}
	return c.done(c.node().DropSnapshot(ctx, admin.Snapshot{Namespace: p.portal, Name: c.Name}))
}

type snapshotRestore struct {
	target
	output
	Path     string `arg:"" help:"What to restore, as PORTAL:/PATH or a path on a mount, at the time of the snapshot."`
	Snapshot string `arg:"" help:"The snapshot's name."`
	To       string `help:"Destination in the same portal. Default: the original path. Files of the same name are replaced; others stay." placeholder:"PATH"`

	WithAccess bool `help:"Also bring back access that was taken away since, as after a mistaken chmod or chown."`
}

// Run implements the command.
func (c *snapshotRestore) Run(ctx context.Context) error {
	p, err := c.resolve(ctx, c.Path, inPortal)
	if err != nil {
		return err
	}
	to, err := c.destination(ctx, p)
	if err != nil {
		return err
	}
	return c.done(withBar("restoring", func() error {
		return c.node().Restore(ctx, admin.Restore{Portal: p.portal, Path: p.path, Snapshot: c.Snapshot, To: to, WithAccess: c.WithAccess})
	}))
}

// destination returns the path of --to in the portal of from. A plain path is one in that portal, unless it is on a mount.
func (c *snapshotRestore) destination(ctx context.Context, from portalPath) (_ string, err error) {
	to, named := parsePortalPath(c.To)
	at, mounted := findMount(physicalPath(c.To, inPortal))
	switch {
	case named:
		_, below, _ := strings.Cut(c.To, ":")
		err = cmp.Or(checkBelowRoot(c.To), c.checkDotDots(ctx, from.portal, below, inPortal))
	case !mounted || c.To == "" || !path.IsAbs(c.To) && from.local == "":
	case at.Portal != from.portal:
		to.portal, named = at.Portal, true
	default:
		to, named, err = c.onLocalMount(ctx, c.To, inPortal)
	}
	switch {
	case err != nil:
		return "", err
	case !named && from.local != "" && c.To != "/" && existsLocally(c.To):
		return "", fmt.Errorf("--to %s is not on the mount; for a path in its portal, write %s:/PATH", c.To, from.portal)
	case !named:
		return c.To, nil
	case to.portal != "" && to.portal != from.portal:
		return "", fmt.Errorf("--to is in the portal %s, but a restore stays within its own, which is %s", to.portal, from.portal)
	}
	return to.path, nil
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
	if errors.Is(err, fabric.NotExist) {
		return fmt.Errorf("%w; if no snapshot has it, a backup may: see 'spokefs hub export --help'", err)
	}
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
