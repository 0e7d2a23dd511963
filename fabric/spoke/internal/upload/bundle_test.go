package upload

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/storage"
)

func TestWhenABundleLeaves(t *testing.T) {
	for name, c := range map[string]struct {
		secondSize   int
		urgent, busy bool
		wantAfter    time.Duration
		wantShared   bool
	}{
		"no more files come":             {wantAfter: time.Second, wantShared: true},
		"somebody waits":                 {urgent: true, wantShared: true},
		"the next file does not fit":     {secondSize: 95},
		"another file is always chunked": {busy: true, wantAfter: 20 * time.Second, wantShared: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				bundles := newBundler(t.Context(), shareConfig{
					Bytes: 100, Puts: 2, Quiet: time.Second,
					Busy:  func() bool { return c.busy },
					Store: func(context.Context, []storage.Blob) error { return nil },
					Go:    func(f func()) { go f() },
				})
				join := func(size int, urgent bool) *bundle {
					joined, err := bundles.join(t.Context(), []storage.Blob{{Data: make([]byte, size)}}, func() bool { return urgent })
					must(t, err)
					return joined
				}
				began := time.Now()
				first := join(10, false)
				second := join(c.secondSize, c.urgent)
				must(t, first.wait(t.Context()))
				if after := time.Since(began); after != c.wantAfter || (first == second) != c.wantShared {
					t.Errorf("the bundle left after %v; shared: %v", after, first == second)
				}
			})
		})
	}
}
