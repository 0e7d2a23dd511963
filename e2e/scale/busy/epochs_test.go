package busy

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/internal/testenv"
)

// liveEpoch lists the data set in the live tree, and reads all of it in a shuffled order.
func (w *worker) liveEpoch(ctx context.Context, epoch uint32) error {
	fs, err := root(w.Remote, "main")
	if err != nil {
		return err
	}
	if n, err := w.list(ctx, fs, fs.Root()); err != nil || n != w.files {
		return fmt.Errorf("listed %d files: %v", n, err)
	}
	var loaders errgroup.Group
	loaders.SetLimit(256)
	for _, i := range randperm.Perm(epoch, w.files) {
		loaders.Go(func() error { return expectFile(ctx, fs, "/set"+samplePath(int(i)), content('s', int(i), w.fileBytes)) })
	}
	return loaders.Wait()
}

// The node has the defaults of a machine with 512 GiB. `make epochs` gives it as many files as ImageNet has, which is more
// than a small machine caches, and more than the hub's limit on a session's single rights.
func TestASecondEpochOfLiveFilesAsksForNoMetadata(t *testing.T) {
	testenv.Long(t)
	s := sizes{nodes: 1, sites: 1, files: sizesFromEnvironment(t).files, fileBytes: 16}
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.spokeMemory = 512 << 30
		time.Sleep(30 * time.Second) // the namespace moves to its preferred leader, which would void the node's rights
		w.createInline(s)
		workers := w.startWorkers(s)
		first := w.run("epoch 1", workers, func(ctx context.Context, n *worker) error { return n.liveEpoch(ctx, 0) })
		second := w.run("epoch 2", workers, func(ctx context.Context, n *worker) error {
			time.Sleep(90 * time.Second) // in a real epoch, a file lies unused for many leases
			return n.liveEpoch(ctx, 1)
		})
		if first.metadataCalls() == 0 || second.metadataCalls() != 0 {
			t.Errorf("%d and %d calls for metadata in the two epochs, want some and none", first.metadataCalls(), second.metadataCalls())
		}
	})
}
