package spoke_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// A node sets its portals again whenever it hears from the hub, which must not cost them their roots.
func TestSubtreePortalsFollowTheirPolicyWhenCutOff(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
		b.mkdir("sub")
		b.mkdir("unseen")
		file := b.add("sub/f", "cached")
		b.must(b.FlushAll(t.Context()))
		a.sees("sub/f", "cached")
		stat := func(name, path string, policy fabric.Policy) fabric.Code {
			a.Site.Set(name, a.Spoke.Spoke, path, policy)
			p, err := a.Site.Portal(name)
			if err == nil {
				_, err = p.As(fabric.Root()).Stat(t.Context(), file)
			}
			return fabric.CodeOf(err)
		}
		stale, failing := fabric.Policy{StaleOK: time.Hour}, fabric.Policy{FailAfter: time.Second}
		if x, y := stat("stale", "/sub", stale), stat("failing", "/sub", failing); x != fabric.OK || y != fabric.OK {
			t.Fatal(x, y)
		}
		a.Sever()
		b.sync(b.add("sub/f", " and more")) // waits until a's lease has lapsed
		for _, c := range []struct {
			name, path string
			policy     fabric.Policy
			want       fabric.Code
		}{
			{"stale", "/sub", stale, fabric.OK},
			{"failing", "/sub", failing, fabric.Unavailable},
			{"first use", "/sub", stale, fabric.OK},
			{"unknown root", "/unseen", failing, fabric.Unavailable},
		} {
			if got := stat(c.name, c.path, c.policy); got != c.want {
				t.Errorf("portal %q: %v, want %v", c.name, got, c.want)
			}
		}
		returns["healed"](a)
	})
}

func TestReservedQuotaIsKeptForItsFile(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, h *local.Hub, a, b *farSite) {
		const MiB = 1 << 20
		ctx, dir := t.Context(), a.mkdir("q")
		a.sync(dir)
		a.must(h.Engine().SetQuota(ctx, &namespace.SetQuota{Dir: dir, Path: "/q", Bytes: 4 * MiB}))
		open := func(s *farSite, path string) fabric.File {
			f, err := s.fs().Open(ctx, s.make(path, fabric.TypeFile), fabric.OpenWrite)
			s.must(err)
			t.Cleanup(func() { f.Close(ctx) })
			return f
		}
		reserve := func(f fabric.File, n int64, want fabric.Code) {
			t.Helper()
			if got := fabric.CodeOf(f.(fabric.Reserver).Reserve(ctx, 0, n)); got != want {
				t.Errorf("reserving %d bytes: %v, want %v", n, got, want)
			}
		}
		first, second, remote := open(a, "q/first"), open(a, "q/second"), open(b, "q/remote")
		reserve(first, 5*MiB, fabric.Quota)
		reserve(first, 2*MiB, fabric.OK)
		reserve(first, 3*MiB, fabric.OK) // the ranges overlap
		reserve(second, 2*MiB, fabric.Quota)
		reserve(remote, 2*MiB, fabric.Quota)
		_, _, err := first.WriteAt(ctx, bytes.Repeat([]byte{1}, 2*MiB), 0)
		a.must(err)
		a.must(first.Sync(ctx))
		reserve(second, 2*MiB, fabric.Quota)
		a.must(first.Close(ctx))
		reserve(second, 2*MiB, fabric.OK)
		if u, err := fabric.StatFSAt(ctx, b.fs(), remote.Ino()); err != nil || u.Bytes != 4*MiB || u.FreeBytes != 2*MiB {
			t.Errorf("the directory has %+v: %v", u, err)
		}
	})
}

// A fixed version can be read after its unpublished writes have left the journal.
func TestAFixedVersionOutlivesItsPublication(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, _ *farSite) {
		ctx, ino := t.Context(), a.add("f", "unpublished")
		f, err := a.fs().Open(ctx, ino, fabric.OpenRead|fabric.OpenFixed)
		a.must(err)
		defer f.Close(ctx)
		a.sync(ino)
		for range 65 { // more than a segment of the journal
			a.sync(a.add("filler", string(make([]byte, 1<<20))))
		}
		p := make([]byte, 99)
		if n, err := f.ReadAt(ctx, p, 0); err != nil || string(p[:n]) != "unpublished" {
			t.Errorf("%q, %v", p[:n], err)
		}
	})
}
