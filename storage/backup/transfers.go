package backup

import (
	"context"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"
)

// Files are held in memory while they are transferred, so both their number and their bytes are limited.
const (
	maxTransfers     = 8
	maxTransferBytes = 256 << 20
)

// transfers runs the transfers of several files at once. The first failure ends the others.
type transfers struct {
	ctx    context.Context
	group  *errgroup.Group
	memory *semaphore.Weighted
}

func newTransfers(ctx context.Context) *transfers {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxTransfers)
	return &transfers{ctx, group, semaphore.NewWeighted(maxTransferBytes)}
}

// start waits for room, and then transfers a file of some size in the background.
func (t *transfers) start(size int64, transfer func(context.Context) error) {
	size = min(max(size, 0), maxTransferBytes)
	err := t.memory.Acquire(t.ctx, size)
	t.group.Go(func() error {
		if err != nil {
			return err
		}
		defer t.memory.Release(size)
		return transfer(t.ctx)
	})
}

func (t *transfers) wait() error { return t.group.Wait() }
