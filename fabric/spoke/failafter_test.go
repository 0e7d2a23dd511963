package spoke_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
)

func errOf[T any](_ T, err error) error { return err }

// needHub returns calls that a site cannot answer alone: of a file that is dirty there, and of one that is another's.
func needHub(ctx context.Context, fs fabric.FS, dirty, other fabric.Ino) map[string]func() error {
	return map[string]func() error{
		"fsync":         func() error { return fs.Sync(ctx, dirty) },
		"another fsync": func() error { return fs.Sync(ctx, dirty) },
		"clone":         func() error { return errOf(fs.Clone(ctx, other, []fabric.Part{{Ino: dirty, Len: 1}})) },
		"statfs":        func() error { return errOf(fs.StatFS(ctx)) },
		"stat":          func() error { return errOf(fs.Stat(ctx, other)) },
		"lookup":        func() error { return errOf(fs.Lookup(ctx, fabric.RootIno, "other")) },
		"open":          func() error { return errOf(fs.Open(ctx, other, fabric.OpenWrite)) },
		"truncate":      func() error { return errOf(fs.SetAttr(ctx, other, fabric.SetAttr{Set: fabric.SetSize})) },
		"remove":        func() error { return errOf(fs.Remove(ctx, fabric.RootIno, "none", fabric.RemoveFile, fabric.Cond{})) },
		"setxattr":      func() error { return fs.SetXattr(ctx, other, "user.x", nil, 0) },
		"lock":          func() error { return fs.Lock(ctx, other, fabric.Lock{Owner: 1}) },
	}
}

// Each wait of a site that is cut off can be ended, by the caller, its protocol or the portal, and that loses nothing.
func TestWaitsOfACutOffSiteEnd(t *testing.T) {
	const limit = time.Minute
	for _, c := range []struct {
		portal, protocol, signal time.Duration
		want                     fabric.Code
	}{
		{0, 0, limit, fabric.Canceled},
		{0, limit, time.Hour, fabric.Unavailable},
		{limit, time.Second, time.Hour, fabric.Unavailable},
	} {
		twoSites(t, fabric.Policy{FailAfter: c.portal}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
			a.who.FailAfter = c.protocol
			other, dirty := b.add("other", ""), a.add("dirty", "synced")
			a.sync(dirty)
			a.Sever()
			a.add("dirty", " and kept")
			ctx, cancel := context.WithCancel(t.Context())
			defer time.AfterFunc(c.signal, cancel).Stop()
			defer time.AfterFunc(2*limit, a.Heal).Stop() // ends the calls that nothing else does
			began := time.Now()
			var wg sync.WaitGroup
			for name, call := range needHub(ctx, a.fs(), dirty, other) {
				wg.Go(func() {
					want := c.want
					if name == "setxattr" || name == "remove" { // sent before the lease lapsed
						want = fabric.Unknown
					}
					if err, took := call(), time.Since(began); fabric.CodeOf(err) != want || took < limit || took > limit+rights.DefaultLease {
						t.Errorf("%+v: %s: %v after %v", c, name, err, took)
					}
				})
			}
			wg.Wait()
			returns["healed"](a)
			b.sees("dirty", "synced and kept")
		})
	}
}

func TestFailAfterSparesASiteThatHasItsLease(t *testing.T) {
	twoSites(t, fabric.Policy{FailAfter: time.Second}, func(_ *testing.T, _ *local.Hub, a, b *farSite) {
		b.sync(b.add("f", "b"))
		b.Sever()
		a.sync(a.add("f", "a")) // waits until b is expired
		returns["healed"](b)
		b.sees("f", "ba")
	})
}

// What needs content that cannot be fetched waits for it. Only who has asked for an error gets one.
func TestCallsWaitForContent(t *testing.T) {
	const away = time.Minute
	for name, call := range map[string]func(a *farSite, ino fabric.Ino) error{
		"read": func(a *farSite, ino fabric.Ino) error {
			f, err := a.fs().Open(a.t.Context(), ino, fabric.OpenRead)
			a.must(err)
			defer f.Close(a.t.Context())
			return errOf(f.ReadAt(a.t.Context(), make([]byte, 10), 0))
		},
		"fsync of an append": func(a *farSite, _ fabric.Ino) error { return a.fs().Sync(a.t.Context(), a.add("f", "more")) },
		"clone of a part": func(a *farSite, ino fabric.Ino) error {
			return errOf(a.fs().Clone(a.t.Context(), a.add("part", ""), []fabric.Part{{Ino: ino, Len: 5}}))
		},
	} {
		for _, failAfter := range []time.Duration{0, time.Second} {
			twoSites(t, fabric.Policy{FailAfter: failAfter}, func(t *testing.T, h *local.Hub, a, b *farSite) {
				ino := b.add("f", strings.Repeat("content ", fabric.MaxInline))
				b.sync(ino)
				h.Bucket.Away.Store(true)
				time.AfterFunc(away, func() { h.Bucket.Away.Store(false) })
				began, want := time.Now(), fabric.OK
				if failAfter > 0 && name != "fsync of an append" { // which waits for the bucket in any case
					want = fabric.Unavailable
				}
				if err, took := call(a, ino), time.Since(began); fabric.CodeOf(err) != want || took < rights.DefaultLease {
					t.Errorf("%s, fail-after %v: %v after %v", name, failAfter, err, took)
				}
				time.Sleep(away)
			})
		}
	}
}
