package locktable

import (
	"sync/atomic"

	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
)

// Fences records the exclusive locks that one user of a portal loses. The files that their jobs then have open take no more
// writes, since any of them may be what a lock stood for. It is safe for concurrent use.
type Fences struct{ latest atomic.Pointer[Fence] }

// Fence stands for the losses from some moment on.
type Fence struct {
	holder *jobs.Job // of the first of them; valid once next is set
	next   atomic.Pointer[Fence]
}

// FromNow returns the fence for a file that is being opened.
func (fs *Fences) FromNow() *Fence {
	if fs.latest.Load() == nil {
		fs.latest.CompareAndSwap(nil, new(Fence))
	}
	return fs.latest.Load()
}

func (fs *Fences) raise(holder *jobs.Job) {
	if !holder.Runs() {
		holder = nil // whoever has the lock now is unknown
	}
	next := new(Fence)
	if f := fs.latest.Swap(next); f != nil {
		f.holder = holder
		f.next.Store(next)
	}
}

// Stops reports whether one of the lost locks has covered a job. f and j may be nil.
func (f *Fence) Stops(j *jobs.Job) bool {
	for ; f != nil && f.next.Load() != nil; f = f.next.Load() {
		if f.holder.IsRelated(j) {
			return true
		}
	}
	return false
}
