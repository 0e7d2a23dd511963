package wire

import (
	"time"

	"github.com/spokefs/spokefs/internal/traffic/wanlimit"
)

// deltaRate is the rate of a link from which on deltas cost more time than they save, in bytes per second. It is about what one
// core of the hub rebuilds.
const deltaRate = 250e6

// deltasPay reports whether one direction of a link is slow enough for deltas. highest is the most that it has carried, and limit
// the operator's limit on it or 0. Recent traffic cannot decide this, because deltas leave the link nearly idle.
func deltasPay(rtt time.Duration, highest float64, limit int64) bool {
	if limit > 0 && limit < deltaRate {
		return true
	}
	return rtt >= nearHub && highest < deltaRate
}

// DeltasPay reports for each direction whether the link is slower than making and applying deltas.
func (b blobs) DeltasPay() (up, down bool) {
	c := b.s.c
	var limits wanlimit.Limits
	if c.cfg.Limiter != nil {
		limits = c.cfg.Limiter.Status().Limits
	}
	rtt, _, _ := c.link()
	highestUp, highestDown := c.gauge.highestRates()
	return deltasPay(rtt, highestUp, limits.Upload), deltasPay(rtt, highestDown, limits.Download)
}
