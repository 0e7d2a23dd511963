package main

import (
	"context"

	"github.com/spokefs/spokefs/fabric/admin"
)

type pinCmd struct {
	subtreeArg
	Detach bool `help:"Print the job's ID and return at once."`
}

// Help is shown by --help.
func (pinCmd) Help() string {
	return `Pins survive a restart, and pick up changes to the subtree every hour or when pinned again.
Together they may take 80 % of the cache. 'spokefs warm list' shows them.`
}

// Run implements the command.
func (c *pinCmd) Run(ctx context.Context) error {
	return c.start(ctx, admin.WarmRequest{Pin: true}, c.Detach)
}

type unpinCmd struct{ subtreeArg }

// Run implements the command.
func (c *unpinCmd) Run(ctx context.Context) error {
	at, err := c.subtree(ctx)
	if err != nil {
		return err
	}
	pins, err := c.spokeNode().Unpin(ctx, at)
	for _, pin := range pins {
		printLine("unpinned", quoteSubtree(pin.Subtree))
	}
	return err
}

type evictCmd struct{ subtreeArg }

// Run implements the command.
func (c *evictCmd) Run(ctx context.Context) error {
	at, err := c.subtree(ctx)
	if err != nil {
		return err
	}
	e, err := c.spokeNode().Evict(ctx, at)
	if err != nil {
		return err
	}
	printf("evicted %s of %d files\n", size(e.Bytes), e.Files)
	if e.PinnedBytes > 0 {
		printf("%s are pinned and stay\n", size(e.PinnedBytes))
	}
	return nil
}
