package maintenance

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/spokefs/spokefs/fabric/hub/collect"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
)

// The blobs of the roots that it has skipped would be taken for garbage.
func TestACancelledMarkingFails(t *testing.T) {
	for cancelAt := range 20 {
		synctest.Test(t, func(t *testing.T) {
			c := (&emptyNamespace{}).node(&kv.Mem{})
			c.cfg.Markers = 2
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			roots := func(yield func(namespace.Root) bool) {
				for i := range 100 {
					if synctest.Wait(); i == cancelAt {
						cancel()
					}
					if !yield(namespace.Root{Ref: storage.Ref{Sum: [32]byte{byte(i)}, Len: 1}, Kind: storage.Chunk}) {
						return
					}
				}
			}
			if err := c.mark(ctx, collect.ForCollection, roots, abortMarking); !errors.Is(err, context.Canceled) {
				t.Errorf("cancelled at root %d: %v", cancelAt, err)
			}
		})
	}
}
