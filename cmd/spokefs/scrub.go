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
	Bad       bool   `help:"Verify only the packs that are known to be bad, for example after restoring their objects."`
	Namespace string `arg:"" help:"The namespace."`
}

// Help is shown by --help.
func (scrubCmd) Help() string {
	return `A hub scrubs in the background once per 30 days (scrub in [hub]). This command does it now, at full speed.

The blobs that files need from a missing or damaged pack are copied into a new one, from its intact parts or from
any spoke's cache. The hub asks the spokes for the remaining blobs every minute.`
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
		printLine("no damage: every referenced blob of the verified packs is intact")
		return nil
	}
	for _, path := range left.Files {
		printLine("affected", path)
	}
	return fmt.Errorf("scrub: %d blobs could not be repaired: restore the bad objects and run scrub with --bad, or rewrite the files", left.Blobs)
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
