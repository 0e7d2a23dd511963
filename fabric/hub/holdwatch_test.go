package hub

import (
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

func TestAHoldEndsByBothClocks(t *testing.T) {
	const hold = 10 * time.Hour
	marks := []namespace.DirtyMark{{Ino: 7, Held: true, Hold: hold}, {Ino: 8, Held: true}}
	for name, c := range map[string]struct {
		leadsFrom, jumpsAt, jumpsFor, want time.Duration
	}{
		"a right clock":        {want: hold},
		"a brief jump":         {jumpsAt: 2 * time.Hour, jumpsFor: 30 * time.Minute, want: hold},
		"a start far too late": {jumpsFor: 30 * time.Minute, want: hold},
		"a leader that is new": {leadsFrom: 9 * time.Hour, want: hold + clockDoubt - time.Minute},
		"a hub that was off":   {leadsFrom: 100 * time.Hour, want: 100*time.Hour + clockDoubt},
	} {
		var watch holdWatch
		var over []fabric.Ino
		now := c.leadsFrom - time.Minute
		for len(over) == 0 {
			now += time.Minute
			wall := now
			if now >= c.jumpsAt && now < c.jumpsAt+c.jumpsFor {
				wall += 1000 * time.Hour
			}
			watch, over = watch.after(marks, fabric.Time(wall), fabric.Instant(now))
		}
		if now != c.want || len(over) != 1 || over[0] != 7 {
			t.Errorf("%s: %v released after %v, want %v", name, over, now, c.want)
		}
	}
}
