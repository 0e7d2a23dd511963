package wire

import (
	"time"

	"github.com/spokefs/spokefs/internal/percore"
	"github.com/spokefs/spokefs/storage/transfer/wanlimit"
)

// deltaRate returns the rate of a link from which on deltas cost a machine more time than they save, in bytes per second. One core
// makes or applies about 250 MB/s, and half of the cores are left to jobs.
func deltaRate(cores int) float64 { return 250e6 * float64(max(cores/2, 1)) }

// deltasPay reports whether one direction of a link is slow enough for deltas. highest is the most that it has carried, and limit
// the operator's limit on it or 0. Recent traffic cannot decide this, because deltas leave the link nearly idle.
func deltasPay(rtt time.Duration, highest float64, limit int64, cores int) bool {
	if limit > 0 && float64(limit) < deltaRate(cores) {
		return true
	}
	return rtt >= nearHub && highest < deltaRate(cores)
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
	cores := percore.Cores()
	return deltasPay(rtt, highestUp, limits.Upload, cores), deltasPay(rtt, highestDown, limits.Download, cores)
}
