package main

import (
	"context"
	"errors"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/internal/plural"
)

type pinCmd struct {
	subtreeArg
	filters
	Site   bool `help:"Pin it in the site's shared cache: each node holds its share, and any node can unpin it."`
	Detach bool `help:"Print the job's ID and return at once."`
}

// Help is shown by --help.
func (pinCmd) Help() string {
	return `Pins survive a restart, and fetch new and changed files within seconds. Pinning again keeps the filters, unless you name others.
Together they may take 80 % of the cache. 'spokefs warm list' shows them.`
}

// Run implements the command.
func (c *pinCmd) Run(ctx context.Context) error {
	return c.start(ctx, admin.WarmRequest{Pin: true, Include: c.Include, Exclude: c.Exclude, Site: c.Site}, c.Detach)
}

type unpinCmd struct{ subtreeArg }

// Run implements the command.
func (c *unpinCmd) Run(ctx context.Context) error {
	at, err := c.subtree(ctx)
	if err != nil {
		return err
	}
	pins, err := c.cacheNode(ctx).Unpin(ctx, at)
	if err != nil && len(pins) == 0 {
		return err
	}
	return errors.Join(err, c.show(pins, func() {
		for _, pin := range pins {
			printLine("unpinned", quoteSubtree(pin.Subtree))
		}
	}))
}

type evictCmd struct{ subtreeArg }

// Run implements the command.
func (c *evictCmd) Run(ctx context.Context) error {
	at, err := c.subtree(ctx)
	if err != nil {
		return err
	}
	n := c.cacheNode(ctx)
	bar := startBar("evicting")
	e, err := n.Evict(ctx, at)
	if bar.Stop(); err != nil {
		return err
	}
	return c.show(e, func() {
		printf("evicted %s of %s\n", size(e.Bytes), plural.Count(e.Files, "file"))
		if e.PinnedBytes > 0 {
			printf("%s are pinned and stay\n", size(e.PinnedBytes))
		}
	})
}
