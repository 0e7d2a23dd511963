package env

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

func TestWhatEndsAWait(t *testing.T) {
	type parts struct {
		env    *Env
		cancel func()
		change func()
	}
	for name, c := range map[string]struct {
		end  func(parts)
		want error
	}{
		"the condition": {func(p parts) { p.change() }, nil},
		"the caller":    {func(p parts) { p.cancel() }, fabric.Canceled},
		"the deadline":  {func(parts) {}, fabric.Unavailable},
		"the spoke":     {func(p parts) { p.env.Stop() }, fabric.Unavailable},
		"a withdrawal":  {func(p parts) { p.env.Abandoned.Store(true); p.env.Stop() }, fabric.Stale},
	} {
		synctest.Test(t, func(t *testing.T) {
			e := New(nil, time.Now, nil)
			defer e.Stop()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			var m Monitor
			done := false
			set := func(value bool) {
				m.Lock()
				defer m.Unlock()
				done = value
				m.Broadcast()
			}
			result := make(chan error, 1)
			go func() {
				m.Lock()
				defer m.Unlock()
				result <- m.Await(ctx, e, func() bool { return done })
			}()
			synctest.Wait()
			set(false)
			if synctest.Wait(); len(result) > 0 {
				t.Fatalf("%s: another change has ended the wait", name)
			}
			c.end(parts{e, cancel, func() { set(true) }})
			if err := <-result; err != c.want {
				t.Errorf("%s: got %v, want %v", name, err, c.want)
			}
		})
	}
}

func TestAnErrorAfterAChangeNeverSaysThatNothingHappened(t *testing.T) {
	for code, want := range map[fabric.Code]fabric.Code{
		fabric.Unavailable: fabric.Unknown, fabric.Canceled: fabric.Unknown, fabric.Held: fabric.Unknown, fabric.Quota: fabric.Quota,
	} {
		if got := fabric.CodeOf(InDoubt(code)); got != want {
			t.Errorf("%v became %v, want %v", code, got, want)
		}
	}
}
