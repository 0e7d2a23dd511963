package order

import "time"

// Window is how many bytes of closed files a writer's deferred ops may wait for. Other sites may wait for those ops, so it is
// about what the link uploads in windowTime. The zero value is the least window.
type Window struct{ bytes int64 }

const (
	windowTime  = 2 * time.Second
	leastWindow = 1 << 20
	mostWindow  = 256 << 20
)

// Bytes returns the window's size.
func (w Window) Bytes() int64 { return max(w.bytes, leastWindow) }

// Excess returns the oldest of the pending versions, without which the rest fills at most half of the window.
func (w Window) Excess(pending []Version) []Version {
	room := w.Bytes() / 2
	for i := len(pending) - 1; i >= 0; i-- {
		if room -= pending[i].Bytes; room < 0 {
			return pending[:i+1]
		}
	}
	return nil
}

// After returns the window after a writer has waited for an upload. The upload may have begun long before, so the window grows
// by a limited factor.
func (w Window) After(uploaded int64, waited time.Duration) Window {
	measured := float64(uploaded) * windowTime.Seconds() / max(waited, time.Millisecond).Seconds()
	return Window{int64(min(measured, float64(4*w.Bytes()), mostWindow))}
}
