package order

import (
	"slices"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// LargeFile is the size from which a close waits until the hub has the file.
const LargeFile = 64 << 20

// Lag is how far a writer's closed files may be behind, in time on the link. A change of names can wait that long with its
// directory locked.
const Lag = 2 * time.Second

const (
	leastWindow = 1 << 20
	mostWindow  = 256 << 20
	// keptUploads limits the uploads that a Window remembers. Forgetting one can only make the window smaller.
	keptUploads = 64
)

// Window is how many bytes the link carries in Lag. It counts only bytes that have really crossed the link, so neither
// compression nor deduplication can inflate it. The zero value is the least window. It is safe for concurrent use.
type Window struct {
	mu     sync.Mutex // guards the fields below
	bytes  int64      // as measured; Bytes applies the limits
	recent []Upload   // by their ends
}

// Upload is bytes that the hub has received and stored.
type Upload struct {
	Began, Ended fabric.Instant
	Bytes        int64
}

// Bytes returns the window's size.
func (w *Window) Bytes() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return min(max(w.bytes, leastWindow), mostWindow)
}

// IsLargest reports whether the link has carried so much that the window cannot grow.
func (w *Window) IsLargest() bool { return w.Bytes() == mostWindow }

// Add records an upload that has just ended. A quick one may have left the link idle, so only one that took longer than Lag
// shrinks the window.
func (w *Window) Add(u Upload) {
	w.mu.Lock()
	defer w.mu.Unlock()
	shared := u // with the uploads that have had the link meanwhile
	for _, other := range w.recent {
		if other.Ended > u.Began {
			shared.Began = min(shared.Began, other.Began)
			shared.Bytes += other.Bytes
		}
	}
	took := max(shared.Ended.Sub(shared.Began), time.Microsecond)
	proven := int64(float64(shared.Bytes) * Lag.Seconds() / took.Seconds())
	if proven > w.bytes || u.Ended.Sub(u.Began) > Lag {
		w.bytes = proven
	}
	if len(w.recent) == keptUploads {
		w.recent = slices.Delete(w.recent, 0, 1)
	}
	w.recent = append(w.recent, u)
}

// Excess returns the oldest versions, without which the rest has at most room bytes.
func Excess(versions []Version, room int64) []Version {
	for i, v := range slices.Backward(versions) {
		room -= v.Bytes
		if room < 0 {
			return versions[:i+1]
		}
	}
	return nil
}
