package main

import (
	"context"
	"fmt"
	"os"

	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"

	"github.com/spokefs/spokefs/fabric/admin"
)

type scrubCmd struct {
	target
	Bad       bool   `help:"Only the packs that are known as bad: after objects were brought back."`
	Namespace string `arg:"" help:"Namespace whose packs are read."`
}

// Help is shown by --help.
func (scrubCmd) Help() string {
	return `A hub does this by itself within 30 days ('scrub' in [hub]); this command does it now, at full speed.

What files need of a missing or damaged pack is copied into a new one: from what is intact of it, or
from the cache of any spoke. For what is left the hub asks the spokes again every minute.`
}

// Run implements the command.
func (c *scrubCmd) Run(ctx context.Context) error {
	bad, err := c.verify(ctx)
	for _, key := range bad {
		printLine("bad", key)
	}
	if err != nil {
		return err
	}
	left, err := c.node().Heal(ctx, c.Namespace)
	if err != nil {
		return err
	}
	if left.Blobs == 0 {
		printLine("no file lacks anything of the packs that were read")
		return nil
	}
	for _, path := range left.Files {
		printLine("affected", path)
	}
	return fmt.Errorf("scrub: %d blobs are not healed: bring the bad objects back, then run this with --bad; or write the files again", left.Blobs)
}

func (c *scrubCmd) verify(ctx context.Context) (bad []string, err error) {
	progress := mpb.New(mpb.WithOutput(os.Stderr), mpb.WithWidth(50))
	defer progress.Wait()
	bar := progress.AddBar(0, mpb.AppendDecorators(decor.CountersKibiByte("% .1f / % .1f")))
	defer bar.Abort(false)
	for n, step := c.node(), (admin.ScrubStep{Namespace: c.Namespace, OnlyBad: c.Bad}); ; {
		v, err := n.Verify(ctx, step)
		bad, step.After = append(bad, v.Bad...), v.Last
		bar.SetTotal(bar.Current()+v.Read+v.Left, false)
		bar.IncrInt64(v.Read)
		if err != nil || v.Left == 0 {
			return bad, err
		}
	}
}
