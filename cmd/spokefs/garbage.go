package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/internal/plural"
)

type gcCmd struct {
	namespaceArg
	output
	DryRun bool `help:"Only report; collect nothing."`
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
	if err := c.resolveNamespace(ctx); err != nil {
		return err
	}
	bar := startBar("gc")
	defer bar.Stop()
	if !c.DryRun {
		bar.Set(0, 0, "collecting garbage")
		if err := c.node().Collect(ctx, c.Namespace); err != nil {
			return err
		}
	}
	bar.Set(0, 0, "accounting for the bucket's objects")
	g, err := c.node().Garbage(ctx, c.Namespace)
	if bar.Stop(); err != nil {
		return err
	}
	err = c.show(g, func() { printGarbage(g) })
	if g.MissingPacks > 0 {
		return fmt.Errorf("gc: the bucket lacks %s", plural.Count(g.MissingPacks, "pack"))
	}
	return err
}

func printGarbage(g admin.Garbage) {
	rows := [][]string{{"KIND", "OBJECTS", "BYTES", "IN USE"}}
	objects := 0
	bytes := int64(0)
	live := int64(0)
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
}

type undeleteCmd struct {
	namespaceArg
	output
	Packs []string `arg:"" optional:"" help:"Their object keys, without the bucket's prefix. Default: all that the last collection condemned."`
}

// Run implements the command.
func (c *undeleteCmd) Run(ctx context.Context) error {
	if first := c.Namespace; strings.Index(first, "/") > 0 && !strings.Contains(first, ":") && !existsLocally(first) { // a pack's key
		c.Packs = append([]string{first}, c.Packs...)
		c.Namespace = "/"
	}
	if err := c.resolveNamespace(ctx); err != nil {
		return err
	}
	n, err := c.node().Undelete(ctx, admin.Undelete{Namespace: c.Namespace, Packs: c.Packs})
	if err != nil {
		return err
	}
	return c.show(object{"recovered": n}, func() { printLine(n, "packs recovered") })
}
