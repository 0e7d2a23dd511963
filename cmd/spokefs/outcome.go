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
	output
	ID string `arg:"" help:"The operation's ID, from the spoke's log or the S3 header x-spokefs-op-id."`
}

// Run implements the command.
func (c *outcomeCmd) Run(ctx context.Context) error {
	o, err := c.node().Outcome(ctx, fabric.OpID(c.ID))
	switch {
	case errors.Is(err, fabric.Invalid):
		return fmt.Errorf("%q is not the ID of an operation; copy the whole ID from the error or the spoke's log", c.ID)
	case err != nil:
		return err
	case o.Fate == namespace.Forgotten:
		return errors.New("unknown session: outcomes are kept for only 24 hours after a session ends")
	case c.JSON:
		return writeJSON(object{"status": o.Fate, "results": each(o.Codes, fabric.Code.String)})
	case o.Fate == namespace.Never:
		printLine("not applied, and it never will be")
	case o.Fate == namespace.Pending:
		printLine("not applied so far; its session is still open, so it may be yet")
	case len(o.Codes) == 0:
		printLine("it reached the hub, but the result was not kept")
	default:
		printLine("it reached the hub, with the result", o.Codes)
	}
	return nil
}
