package main

import (
	"context"
	"errors"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

type outcomeCmd struct {
	target
	ID string `arg:"" help:"From the spoke's log, or the S3 header x-spokefs-op-id."`
}

// Run implements the command.
func (c *outcomeCmd) Run(ctx context.Context) error {
	o, err := c.node().Outcome(ctx, fabric.OpID(c.ID))
	switch {
	case err != nil:
		return err
	case o.Fate == namespace.Forgotten:
		return errors.New("the hub does not know that session: outcomes are kept for 24 hours after its end")
	case o.Fate == namespace.Never:
		printLine("not carried out, and it will not be")
	case o.Fate == namespace.Pending:
		printLine("not carried out so far; its session lives, so it still may be")
	case len(o.Codes) == 0:
		printLine("it reached the hub, which has not kept whether it succeeded")
	default:
		printLine("it reached the hub, with the result", o.Codes)
	}
	return nil
}
