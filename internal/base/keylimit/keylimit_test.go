package keylimit

import (
	"fmt"
	"testing"
	"time"
)

func TestAllowance(t *testing.T) {
	l, now := Limiter{Burst: 2, Every: time.Second}, time.Unix(1000, 0)
	waits := []time.Duration{l.Take("a", now), l.Take("a", now), l.Take("a", now), l.Take("b", now)}
	l.Return("a", now)
	waits = append(waits, l.Take("a", now), l.Take("a", now.Add(time.Second/4)), l.Take("a", now.Add(time.Second)))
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
