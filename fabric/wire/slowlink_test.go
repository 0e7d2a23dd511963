package wire

import (
	"testing"
	"time"
)

func TestDeltasPayOnlyOnASlowLink(t *testing.T) {
	const far, near = 60 * time.Millisecond, 200 * time.Microsecond
	for _, c := range []struct {
		name    string
		rtt     time.Duration
		highest float64
		limit   int64
		want    bool
	}{
		{"an unused link to a far hub", far, 0, 0, true},
		{"1 Gbit/s", far, 125e6, 0, true},
		{"a link that has once carried 4 Gbit/s", far, 500e6, 0, false},
		{"a fast link with a low limit", far, 500e6, 10e6, true},
		{"a near hub", near, 10e6, 0, false},
		{"a near hub with a high limit", near, 10e6, 1e9, false},
	} {
		if got := deltasPay(c.rtt, c.highest, c.limit, 2); got != c.want {
			t.Errorf("%s: %v", c.name, got)
		}
	}
	if !deltasPay(far, 5e9, 0, 64) || deltasPay(far, 12e9, 0, 64) || deltasPay(near, 10e6, 0, 64) {
		t.Error("with 64 cores, deltas must pay on a far link of 40 Gbit/s, but not of 100, and not near the hub")
	}
}
