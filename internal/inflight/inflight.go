// Package inflight has the rule for how many bytes a sender keeps on their way: the rate that the path delivers, times the
// time that a transfer takes, times a gain that finds spare capacity. Callers limit the result by their memory.
// docs/internals/link.md has the reasons.
package inflight

import "time"

const (
	// decay is the factor by which one slow transfer lowers the rate at most.
	decay = 0.97
	// smoothing is about how many transfers the store's time is averaged over.
	smoothing = 8
	// usualStoreTime is how much of the store's time always counts. A pack takes S3 less than half of it.
	usualStoreTime = time.Second
)

// Path measures the way to a store, through a link and a hub. Times count from any fixed moment. The zero value has measured
// nothing.
type Path struct {
	delivered int64
	rate      float64 // bytes per second
	roseTo    float64 // the rate when it had last risen by a quarter
	roseAt    time.Duration
	endedAt   time.Duration // of the last transfer
	took      time.Duration // by the last transfer
	storeTime time.Duration // a moving average

	// A store that is saturated takes longer with each request more. So beyond usualStoreTime, its time counts only as far
	// as it went along with a rising rate.
	ceiling time.Duration
	packs   packTimes
}

// Transfer is the state of a Path when a transfer began.
type Transfer struct {
	began     time.Duration
	delivered int64
}

// Begin records the start of a transfer.
func (p *Path) Begin(now time.Duration) Transfer { return Transfer{now, p.delivered} }

// Outcome describes a transfer that has ended.
type Outcome struct {
	Bytes int64
	// StoreTime is how long it has waited for the store, and not for the link.
	StoreTime time.Duration
	// Limited means that the window held back the sender, so that a low rate is the path's doing.
	Limited bool
	// WholePack means that the transfer was one request for a whole pack, so its time can be compared with others.
	WholePack bool
	// AmongFew means that too few transfers were in flight to make a queue at the store.
	AmongFew bool
}

// End records the end of a transfer.
func (p *Path) End(now time.Duration, t Transfer, o Outcome) {
	first := p.rate == 0
	p.delivered += o.Bytes
	took := now - t.began
	if o.Bytes == 0 || took <= 0 {
		return
	}
	if o.Limited {
		p.rate *= decay
	}
	if o.WholePack {
		p.packs.note(o.StoreTime, o.AmongFew)
	}
	// A store ends requests in bursts. A quick transfer that ends with one must not count the burst as a rate.
	rose := p.noteTransfer(now, took, float64(p.delivered-t.delivered)/max(took, p.packs.mean).Seconds())

	if first {
		p.storeTime = o.StoreTime
	}
	// One stalled request says little about the next.
	sample := min(o.StoreTime, 2*max(p.storeTime, usualStoreTime))
	p.storeTime += (sample - p.storeTime) / smoothing
	if rose {
		p.ceiling = max(sample, p.storeTime)
	}
}

// noteTransfer takes a sample of the rate from a transfer that has just ended, and reports whether the rate has thereby risen by a
// quarter.
func (p *Path) noteTransfer(now, took time.Duration, sample float64) (rose bool) {
	p.endedAt, p.took = now, took
	p.rate = max(p.rate, sample)
	p.roseTo = min(p.roseTo, 2*p.rate)
	rose = p.rate > 1.25*p.roseTo
	if rose {
		p.roseTo, p.roseAt = p.rate, now
	}
	return rose
}

// Rate returns the bytes per second that the path has recently delivered at best.
func (p *Path) Rate() float64 { return p.rate }

// Delivered returns the bytes of all transfers that have ended.
func (p *Path) Delivered() int64 { return p.delivered }

// Rising reports whether the rate was rising when the last transfer ended.
func (p *Path) Rising() bool { return p.risingAt(p.endedAt) }

// risingAt defines a rising rate: it has risen by a quarter within the time of two transfers, so the path may have more room. A
// larger window needs that long to show.
func (p *Path) risingAt(now time.Duration) bool { return p.rate > 0 && now-p.roseAt <= 2*p.took }

// StoreTime returns how long a transfer is expected to wait for the store.
func (p *Path) StoreTime() time.Duration {
	if p.HasTimedAPack() {
		return min(p.storeTime, p.packs.unloaded)
	}
	return min(p.storeTime, max(p.ceiling, usualStoreTime))
}

// HasTimedAPack reports whether a transfer of a whole pack has ended.
func (p *Path) HasTimedAPack() bool { return p.packs.unloaded > 0 }

// Window returns the bytes to keep in flight. linkTime is what a transfer takes on an empty link. The link's queue must not
// count, since the window itself makes it.
func (p *Path) Window(gain float64, linkTime time.Duration) float64 {
	return gain * p.rate * (linkTime + p.StoreTime()).Seconds()
}
