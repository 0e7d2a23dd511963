package main

import (
	"context"
	"errors"
	"fmt"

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
		fmt.Println("not carried out, and it will not be")
	case o.Fate == namespace.Pending:
		fmt.Println("not carried out so far; its session lives, so it still may be")
	case len(o.Codes) == 0:
		fmt.Println("it reached the hub, which has not kept whether it succeeded")
	default:
		fmt.Println("it reached the hub, with the result", o.Codes)
	}
	return nil
}
