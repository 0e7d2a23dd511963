package spoke_test

import (
	"context"
	"testing"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/storage"
)

// A node that loses its session while its disk is full has a new one once there is room.
func TestRebornAfterAFullDisk(t *testing.T) {
	twoSites(t, fabric.Policy{FailAfter: 5 * expiry}, func(_ *testing.T, _ *local.Hub, a, b *farSite) {
		a.sync(a.add("f", "a"))
		a.Sever()
		b.sync(b.add("f", "b")) // waits until a is expired
		a.FailTickets(storage.ErrNoSpace)
		returns["healed"](a)
		a.FailTickets(nil)
		a.sees("f", "ab")
	})
}

// clearingKernel runs itself when it is told to drop everything.
type clearingKernel func(ctx context.Context)

func (clearingKernel) Invalidate(context.Context, []fabric.Key) error { return nil }

func (k clearingKernel) InvalidateAll(ctx context.Context) error {
	k(ctx)
	return nil
}

// After a lost session a kernel drops its pages when its reads are answered, and gets no attributes before.
func TestReadDuringRebirth(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
		ino := a.add("f", "a")
		a.sync(ino)
		f, err := a.fs().Open(t.Context(), ino, fabric.OpenRead)
		a.must(err)
		defer f.Close(t.Context())
		a.Sever()
		b.sync(b.add("f", "b")) // waits until a is expired
		text, statted := make([]byte, 2), make(chan error, 1)
		_, stop := a.Portal("main").Watch(clearingKernel(func(ctx context.Context) {
			if _, err := f.ReadAt(ctx, text, 0); err != nil {
				t.Error("the read:", err)
			}
			_, err := f.Stat(ctx)
			statted <- err
		}))
		defer stop()
		returns["healed"](a)
		if err := <-statted; string(text) != "ab" || err == nil {
			t.Errorf("read %q; a stat in the meantime: %v", text, err)
		}
		a.sees("f", "ab")
	})
}
