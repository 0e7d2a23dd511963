package wire

import "time"

// uplinkUse sums up how recent large Puts have used the link.
type uplinkUse struct {
	bytes   float64       // that have been sent
	sending time.Duration // during which a Put was being sent
	crowded time.Duration // the part of that during which another waited for a connection
}

const (
	// uplinkMemory is after how many bytes the sums are halved, so that they follow a change within a few batches.
	uplinkMemory = 128 << 20
	// slowUplink is the rate below which one core compresses faster than the link sends, in bytes per second.
	slowUplink = 125e6
)

// elapse counts time in which nothing has changed.
func (u *uplinkUse) elapse(d time.Duration, sending, crowded bool) {
	if sending {
		u.sending += d
	}
	if crowded {
		u.crowded += d
	}
}

// count counts a Put that has been sent.
func (u *uplinkUse) count(bytes int) {
	if u.bytes += float64(bytes); u.bytes > uplinkMemory {
		u.bytes, u.sending, u.crowded = u.bytes/2, u.sending/2, u.crowded/2
	}
}

// isLimit reports whether uploads would end sooner if they had fewer bytes: the link is slow, or Puts mostly queue for
// it. A link that has not been used counts as slow, because wasted bytes cost more than wasted CPU time.
func (u uplinkUse) isLimit() bool {
	return u.bytes <= slowUplink*u.sending.Seconds() || 2*u.crowded > u.sending
}

// LinkIsLimit reports whether the link or a limit on its rate, rather than this node, has recently held up uploads.
func (b blobs) LinkIsLimit() bool {
	g := b.s.c.putGatesOf(b.s.ns).large
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.use.isLimit()
}

// UploadWindow returns how many bytes an uploader should have on their way, in Puts of the given size: those that may be
// sent or wait for the hub, and those for which it asks meanwhile whether the hub lacks them.
func (b blobs) UploadWindow(batch int) int64 {
	rtt, up, _ := b.s.c.link()
	return int64(placesFor(b.s.c.uploadConns()))*int64(batch) + int64(2*up.rate*rtt.Seconds())
}
