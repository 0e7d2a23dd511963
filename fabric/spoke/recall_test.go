package spoke_test

import (
	"context"
	"strings"
	"sync"
	"testing"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
)

// busyKernel has a read in progress when it is told to drop pages, and waits for it as Linux does.
type busyKernel struct {
	file fabric.File
	once sync.Once
	text string
	err  error
}

func (k *busyKernel) Invalidate(ctx context.Context, _ []fabric.Key) error {
	k.once.Do(func() {
		p := make([]byte, 100)
		n, err := k.file.ReadAt(ctx, p, 0)
		k.text, k.err = string(p[:n]), err
	})
	return nil
}

func (*busyKernel) InvalidateAll(context.Context) error { return nil }

// A read that has to ask the hub is answered although the hub waits for this node's W.
func TestReadDuringRecallOfW(t *testing.T) {
	for name, other := range map[string]func(b *farSite){
		"shared": func(b *farSite) { b.sees("f", "published dirty") },
		"taken":  func(b *farSite) { b.add("f", " theirs") },
	} {
		t.Run(name, func(t *testing.T) {
			twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
				ino := a.add("f", "published")
				a.sync(ino)
				f, err := a.fs().Open(t.Context(), ino, fabric.OpenRead|fabric.OpenWrite)
				a.must(err)
				defer f.Close(t.Context())
				_, _, err = f.Append(t.Context(), []byte(" dirty"))
				a.must(err)
				a.must(a.fs().SetXattr(t.Context(), ino, "user.x", nil, 0)) // after it the inode is asked for again
				k := &busyKernel{file: f}
				_, stop := a.Portal("main").Watch(k)
				defer stop()
				other(b)
				if k.err != nil || k.text != "published dirty" {
					t.Errorf("the read gave %q, %v", k.text, k.err)
				}
			})
		})
	}
}

// stuckKernel has a read in progress that does not end.
type stuckKernel struct{}

func (stuckKernel) Invalidate(ctx context.Context, _ []fabric.Key) error {
	<-ctx.Done()
	return ctx.Err()
}

func (stuckKernel) InvalidateAll(context.Context) error { return nil }

// A read that waits for the bucket holds up a recall once, which costs no session, and sees the change.
func TestRecallOfAFileWhoseReadWaits(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, h *local.Hub, a, b *farSite) {
		ino := b.add("f", strings.Repeat("content ", fabric.MaxInline))
		b.sync(ino)
		h.Bucket.Away.Store(true)
		f, err := a.fs().Open(t.Context(), ino, fabric.OpenRead)
		a.must(err)
		defer f.Close(t.Context())
		epoch := a.Status().Epoch
		_, stop := a.Portal("main").Watch(stuckKernel{})
		defer stop()
		var read sync.WaitGroup
		read.Go(func() {
			if n, err := f.ReadAt(t.Context(), make([]byte, 10), 0); n != 0 || err != nil {
				t.Errorf("%d bytes of a file that was emptied: %v", n, err)
			}
		})
		b.must(errOf(b.fs().SetAttr(t.Context(), ino, fabric.SetAttr{Set: fabric.SetSize})))
		read.Wait()
		if a.Status().Epoch != epoch {
			t.Error("the session was lost")
		}
	})
}
