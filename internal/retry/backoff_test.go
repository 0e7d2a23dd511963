package retry

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestPausesDoubleUpToTheLimitAndEndWithTheContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := Backoff{First: time.Second, Max: 5 * time.Second}
		ctx, cancel := context.WithTimeout(t.Context(), 18*time.Second)
		defer cancel()
		var pause, last time.Duration
		for _, seconds := range []time.Duration{1, 2, 4, 5, 5} {
			began := time.Now()
			last = d.After(last)
			if !d.Wait(ctx, &pause) || time.Since(began) != last || last != seconds*time.Second {
				t.Fatalf("waited %v and After returned %v, want %d s", time.Since(began), last, seconds)
			}
		}
		if d.Wait(ctx, &pause) {
			t.Error("the wait outlasted its context")
		}
	})
}
