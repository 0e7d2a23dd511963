package fuse

import (
	"context"
	"sync"
	"time"
)

// request is the context of one request of the kernel. It ends a grace after the kernel has interrupted it.
//
// The kernel interrupts for every signal that the caller handles: a child's end, a profiler's tick, Go's
// preemption. Programs do not expect EINTR of a file system, and a change that was given up takes effect all
// the same, so that its repetition fails. Only a request that is stuck is therefore given up.
type request struct {
	interrupt <-chan struct{}
	grace     time.Duration

	watch    sync.Once     // makes the two below, if somebody waits: most requests never do
	done     chan struct{} // the context has ended
	answered chan struct{}
}

// begin gives the context of a request, which must be ended.
func (f *files) begin(interrupt <-chan struct{}) *request {
	return &request{interrupt: interrupt, grace: f.grace}
}

// end says that the request is answered. go-fuse uses its channel again after that.
func (r *request) end() {
	r.watch.Do(func() {})
	if r.answered != nil {
		close(r.answered)
	}
}

// Done implements context.Context.
func (r *request) Done() <-chan struct{} {
	r.watch.Do(func() {
		r.done, r.answered = make(chan struct{}), make(chan struct{})
		go r.await()
	})
	return r.done
}

func (r *request) await() {
	select {
	case <-r.answered:
		return
	case <-r.interrupt:
	}
	select {
	case <-r.answered:
	case <-time.After(r.grace):
		close(r.done)
	}
}

// Err implements context.Context.
func (r *request) Err() error {
	if closed(r.interrupt) && closed(r.Done()) {
		return context.Canceled
	}
	return nil
}

// Deadline implements context.Context.
func (*request) Deadline() (time.Time, bool) { return time.Time{}, false }

// Value implements context.Context.
func (*request) Value(any) any { return nil }

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
