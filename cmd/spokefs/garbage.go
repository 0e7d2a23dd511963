package main

import (
	"context"
	"fmt"

	"github.com/spokefs/spokefs/fabric/admin"
)

type gcCmd struct {
	target
	DryRun    bool   `help:"Only report; collect nothing."`
	Namespace string `arg:"" help:"The namespace."`
}

// Help is shown by --help.
func (*gcCmd) Help() string {
	return `Each of the namespace's objects in the bucket is of one kind:

  live       in use
  young      written or reused since the last collection; the next one decides
  uploading  registered, but not finished
  dead       unreferenced; the next collection condemns it
  thin       less than half in use; the used part is copied, and the rest becomes garbage
  waiting    condemned, but still readable, and recoverable with undelete-pack
  due        past its grace period; deleted once every spoke has renewed its lease
  deleting   being deleted
  unknown    not written by this hub, or written after the restored backup; never touched`
}

// Run implements the command.
func (c *gcCmd) Run(ctx context.Context) error {
	if !c.DryRun {
		if err := c.node().Collect(ctx, c.Namespace); err != nil {
			return err
		}
	}
	g, err := c.node().Garbage(ctx, c.Namespace)
	if err != nil {
		return err
	}
	rows, objects, bytes, live := [][]string{{"KIND", "OBJECTS", "BYTES", "IN USE"}}, 0, int64(0), int64(0)
	for _, k := range g.Kinds {
		objects, bytes, live = objects+k.Objects, bytes+k.Bytes, live+k.Live
		if k.Objects > 0 {
			rows = append(rows, []string{k.Kind, fmt.Sprint(k.Objects), size(k.Bytes), size(k.Live)})
		}
	}
	table(append(rows, []string{"all", fmt.Sprint(objects), size(bytes), size(live)}))
	for _, k := range g.Unknown {
		printLine("unknown", k)
	}
	for _, k := range g.Missing {
		printLine("missing", k)
	}
	if g.MissingPacks > 0 {
		return fmt.Errorf("gc: %d packs are missing from the bucket", g.MissingPacks)
	}
	return nil
}

type undeleteCmd struct {
	target
	Namespace string   `arg:"" help:"The namespace of the packs."`
	Packs     []string `arg:"" optional:"" help:"Their object keys, without the bucket's prefix. Default: all that the last collection condemned."`
}

// Run implements the command.
func (c *undeleteCmd) Run(ctx context.Context) error {
	n, err := c.node().Undelete(ctx, admin.Undelete{Namespace: c.Namespace, Packs: c.Packs})
	if err != nil {
		return err
	}
	printLine(n, "packs recovered")
	return nil
}
