package bottleneck

import (
	"sync"
	"sync/atomic"
	"time"
)

// period is half of the longest time that counts as recent.
const period = 15 * time.Second

// Account adds up the times of a cache's reads. The zero value is ready for use, and calls may overlap.
type Account struct {
	// CPUFull, if not nil, reports whether the machine has no CPU time to spare.
	CPUFull func() bool

	total  [parts]atomic.Int64
	marked atomic.Pointer[time.Time]

	mu    sync.Mutex // guards marks
	marks [2]Times   // total at the start of the previous period, and of this one
}

// Add records a read that has just ended. Without spare CPU time everything seems slow, so the CPU then gets all of it but
// the round trip and the bucket.
func (a *Account) Add(now time.Time, t Times) {
	if last := a.marked.Load(); (last == nil || now.Sub(*last) >= period) && a.marked.CompareAndSwap(last, new(now)) {
		a.mu.Lock()
		a.marks = [2]Times{a.marks[1], a.load()}
		if last != nil && now.Sub(*last) >= 2*period { // after a pause
			a.marks[0] = a.marks[1]
		}
		a.mu.Unlock()
	}
	if a.CPUFull != nil && a.CPUFull() {
		t = Times{Distance: t[Distance], Bucket: t[Bucket], CPU: t.sum() - t[Distance] - t[Bucket]}
	}
	for p, d := range t {
		if d != 0 {
			a.total[p].Add(int64(d))
		}
	}
}

func (a *Account) load() (t Times) {
	for p := range t {
		t[p] = time.Duration(a.total[p].Load())
	}
	return t
}

// Times returns the times of all reads, and of those up to half a minute before the last one.
func (a *Account) Times() (total, recent Times) {
	a.mu.Lock()
	defer a.mu.Unlock()
	total = a.load()
	return total, total.Sub(a.marks[0])
}

// OfDisk splits the time that a file took to read or write some bytes. What the page cache would need too is the CPU's.
func OfDisk(took time.Duration, bytes int64) Times {
	copying := min(took, 50*time.Microsecond+time.Duration(bytes)) // at 1 GB/s
	return Times{CPU: copying, Disk: took - copying}
}
