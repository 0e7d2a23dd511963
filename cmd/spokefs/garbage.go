package main

import (
	"context"
	"fmt"

	"github.com/spokefs/spokefs/fabric/admin"
)

type gcCmd struct {
	target
	DryRun    bool   `help:"Only explain what is there."`
	Namespace string `arg:"" help:"Namespace to look at."`
}

// Help implements kong's HelpProvider.
func (*gcCmd) Help() string {
	return `Every object of the namespace in the bucket is of one kind:
  live       in use
  young      written, or used anew, since the last collection: the next one judges
  uploading  registered and not finished
  dead       nothing names what is in it: a collection condemns it
  thin       less than half of it is in use: that is copied, and the rest becomes garbage
  waiting    condemned: it can be read, and taken back by undelete-pack
  due        condemned long enough ago: it is deleted when all spokes have been heard
  deleting   on its way
  unknown    not written by this hub, or from before a restore: never touched`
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
		return fmt.Errorf("gc: %d packs are not in the bucket", g.MissingPacks)
	}
	return nil
}

type undeleteCmd struct {
	target
	Namespace string   `arg:"" help:"Namespace of the packs."`
	Packs     []string `arg:"" optional:"" help:"Their keys, without the bucket's prefix. Default: all that the last collection condemned."`
}

// Run implements the command.
func (c *undeleteCmd) Run(ctx context.Context) error {
	n, err := c.node().Undelete(ctx, admin.Undelete{Namespace: c.Namespace, Packs: c.Packs})
	if err != nil {
		return err
	}
	printLine(n, "packs taken back")
	return nil
}
