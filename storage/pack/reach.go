package pack

import (
	"math"
	"sync"
	"time"
)

const (
	// getTime is how long a GET that reads ahead should take at most. S3 sends a whole pack in less.
	getTime = 300 * time.Millisecond
	// leastReach keeps the number of GETs low on the slowest connections, in bytes.
	leastReach = 2 << 20
	// timedGet is the size from which a GET's time says something about the rate, in bytes.
	timedGet = 1 << 20
)

// reach is how many bytes one GET may read. Readers wait for a GET's bytes in order, so on slow connections several short
// GETs are quicker than one for a whole pack. Only the best rate counts, because more GETs would not help a busy hub. The
// zero value is ready.
type reach struct {
	mu   sync.Mutex
	best float64 // bytes per second; 0 until a GET has been timed
}

// note takes a GET that has succeeded.
func (r *reach) note(bytes int, took time.Duration) {
	if bytes < timedGet {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.best = max(r.best, float64(bytes)/max(took, time.Microsecond).Seconds())
}

func (r *reach) bytes() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.best == 0 {
		return math.MaxUint32 // no pack is larger
	}
	return max(leastReach, int64(r.best*getTime.Seconds()))
}

// endOfGet returns how far a GET from off may read. It goes beyond its reach only for a short remainder of its run.
func endOfGet(off, runEnd, reach int64) int64 {
	if runEnd-off < reach*3/2 {
		return max(runEnd, off+reach)
	}
	return off + reach
}
