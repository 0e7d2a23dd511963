package bootclock

import (
	"testing"
	"time"
)

func TestSuspensionCountsAndSettingTheDateDoesNot(t *testing.T) {
	monotonic, wall, boot, calls := time.Second, 1000*time.Hour, time.Hour, 0
	c := clock{
		cheap: func() (time.Duration, time.Duration) { return monotonic, wall },
		boot:  func() time.Duration { calls++; return boot },
	}
	for _, step := range []struct {
		name                  string
		monotonic, wall, boot time.Duration
		calls                 int
	}{
		{"start", 0, 0, 0, 1},
		{"running", time.Minute, time.Minute, time.Minute, 1},
		{"suspended", 0, time.Hour, time.Hour, 2},
		{"date set back", 0, -24 * time.Hour, 0, 3},
		{"date set forward", 0, 48 * time.Hour, 0, 4},
		{"running again", time.Second, time.Second, time.Second, 4},
	} {
		monotonic, wall, boot = monotonic+step.monotonic, wall+step.wall, boot+step.boot
		if got := c.now(); got != boot || calls != step.calls {
			t.Errorf("%s: %v after %d system calls, want %v after %d", step.name, got, calls, boot, step.calls)
		}
	}
}

func TestNowFollowsTheKernel(t *testing.T) {
	var last time.Duration
	for range 10000 {
		before, now, after := system.boot(), Now(), system.boot()
		if now < before-tolerance || now > after+tolerance || now < last {
			t.Fatalf("got %v after %v, between kernel readings of %v and %v", now, last, before, after)
		}
		last = now
	}
}

func BenchmarkNow(b *testing.B) {
	for name, read := range map[string]func() time.Duration{"derived": Now, "kernel": system.boot} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				read()
			}
		})
	}
}
