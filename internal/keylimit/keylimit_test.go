package keylimit

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestAllowance(t *testing.T) {
	l, now := Limiter{Burst: 2, Every: time.Second}, time.Unix(1000, 0)
	waits := []time.Duration{l.Take("a", now), l.Take("a", now), l.Take("a", now), l.Take("b", now)}
	waits = append(waits, l.Wait("b", now), l.Take("a", now.Add(time.Second/4)), l.Take("a", now.Add(time.Second)))
	if got := fmt.Sprint(waits); got != "[0s 0s 1s 0s 0s 750ms 0s]" {
		t.Errorf("waits: %s", got)
	}
}

func TestManyKeysShareOneAllowance(t *testing.T) {
	l, now := Limiter{Burst: 1, Every: time.Second}, time.Unix(1000, 0)
	allowed := 0
	for i := range 2 * maxKeys {
		if l.Take(fmt.Sprint(i), now) == 0 {
			allowed++
		}
	}
	if allowed != maxKeys+1 || l.Take("later", now.Add(time.Second)) != 0 || len(l.full) != 1 {
		t.Errorf("%d were allowed, and %d keys are left", allowed, len(l.full))
	}
}

func TestNetwork(t *testing.T) {
	for addr, want := range map[string]string{"192.0.2.1:5": "192.0.2.1", "[::ffff:192.0.2.1]:6": "192.0.2.1", "[2001:db8::1%eth0]:7": "2001:db8::/64"} {
		if got := Network(addr); got != want {
			t.Errorf("%s: got %s", addr, got)
		}
	}
}

func TestOnlyFailedAttemptsCount(t *testing.T) {
	for _, c := range []struct {
		fail bool
		ran  int32
	}{{false, 24}, {true, 10}} {
		synctest.Test(t, func(t *testing.T) {
			l := Limiter{Burst: 10, Every: time.Minute}
			var ran, refused atomic.Int32
			var clients sync.WaitGroup
			for range 24 {
				clients.Go(func() {
					wait, err := l.Attempt(t.Context(), "proxy", time.Now(), func() bool {
						ran.Add(1)
						time.Sleep(time.Second)
						return c.fail
					})
					if err != nil || wait > 0 {
						refused.Add(1)
					}
				})
			}
			clients.Wait()
			if ran.Load() != c.ran || refused.Load() != 24-c.ran || len(l.running) != 0 {
				t.Errorf("fail=%v: %d ran and %d were refused; %d keys are left", c.fail, ran.Load(), refused.Load(), len(l.running))
			}
		})
	}
}
