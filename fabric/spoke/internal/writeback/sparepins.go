package writeback

import (
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/feature"
)

// An upload that is never published, as of a file that is removed meanwhile, leaves pins that keep its chunks alive. Other uploads
// may share those pins, so the node ends all of its pins at the next pause between uploads. If an upload begins just then, the
// hub refuses its publish, and PinRetry repeats it.

// pinPause is long enough for the hub to have stored what a cancelled upload has sent.
const pinPause = 3 * time.Second

// pinUsers counts the work that needs pins. It is safe for concurrent use.
type pinUsers struct {
	mu      sync.Mutex
	active  int
	lastEnd fabric.Instant
	spare   bool // some work has ended without a publish
}

func (u *pinUsers) begin() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.active++
}

func (u *pinUsers) end(now fabric.Instant, failed bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.active--
	u.lastEnd = now
	u.spare = u.spare || failed
}

// beginRelease is begin for the release of spare pins, if one is due.
func (u *pinUsers) beginRelease(now fabric.Instant) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if !u.spare || u.active > 0 || now.Sub(u.lastEnd) < pinPause {
		return false
	}
	u.spare = false
	u.active++
	return true
}

// UsePins keeps the node's pins until end is called. failed says that the work may have left some.
func (w *Writer) UsePins() (end func(failed bool)) {
	w.pinUsers.begin()
	return func(failed bool) { w.pinUsers.end(w.Now(), failed) }
}

func (w *Writer) releaseSparePins() {
	if !w.ClusterHas(feature.EndPins) || !w.pinUsers.beginRelease(w.Now()) {
		return
	}
	w.Go(func() {
		_, _ = w.SendRepeatable(w.Ctx, 0, &namespace.EndPins{}) // after a failure, the hub ends the pins in a week
		w.pinUsers.end(w.Now(), false)
	})
}
