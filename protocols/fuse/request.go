package fuse

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/fabric/observe"
	"github.com/spokefs/spokefs/internal/stack"
)

// request is the context of one request of the kernel.
//
// The kernel interrupts a request for every signal that the caller handles: a child's end, a profiler's tick,
// Go's preemption. Programs do not expect EINTR from a file system, and they repeat an interrupted change,
// which may have taken effect. So the interrupt only starts a watch, which ends the request when giveUp says so.
type request struct {
	interrupt <-chan struct{}
	abandoned <-chan struct{} // ends the request at once, because the mount is being handed over; may be nil
	set       *requests       // nil: the interrupt ends the request at once
	thread    uint32          // of the caller
	opener    uint32          // in a close, the thread that opened the file, if that is known
	direct    bool            // the caller is a program, and not a server that relays its clients' calls
	changes   bool            // it must not be answered with EINTR while its caller lives
	caches    bool            // it is a read into the page cache
	closes    bool            // it may come from a process that exits
	gaveUp    atomic.Bool     // it has ended without an interrupt
	exited    atomic.Bool     // it has ended so that a process which nobody had killed can exit

	watch    sync.Once     // creates the two channels below on first use, since most requests never wait
	done     chan struct{} // the context has ended
	answered chan struct{}
}

// requests gives each request its context, and turns its error into the kernel's status.
type requests struct {
	*connection
	grace   time.Duration
	dying   func(thread uint32) (dying, known bool)
	exiting func(thread uint32) bool
	stall   stall
	spans   *sync.Map // of traced requests, by their interrupt channel; nil if traces are off

	mu         sync.Mutex // guards lastEIOLog
	lastEIOLog time.Time
}

// begin returns the context of a request that is safe to repeat. It must be ended.
func (rs *requests) begin(interrupt <-chan struct{}, thread uint32) *request {
	stack.Grow() // go-fuse starts a goroutine whenever all its others are busy
	return &request{interrupt: interrupt, abandoned: rs.overdue(), set: rs, thread: thread, direct: rs.relay == nil}
}

// beginChange returns the context of a request that changes something. It must be ended.
func (rs *requests) beginChange(interrupt <-chan struct{}, thread uint32) *request {
	stack.Grow()
	return &request{interrupt: interrupt, abandoned: rs.overdue(), set: rs, thread: thread, direct: rs.relay == nil, changes: true}
}

// checkEvery is how often an interrupted request looks at its caller. The kernel interrupts only once, so
// a fatal signal that follows a handled one is not announced.
const checkEvery = 100 * time.Millisecond

// giveUp reports whether a request that was interrupted some time ago should end.
func (r *request) giveUp(waited time.Duration) bool {
	dying, known := r.set.dying(r.thread)
	if dying || waited < r.set.grace {
		return dying
	}
	if !known { // it may have been killed
		return true
	}
	_, lapsed := r.set.portal.Lapsed()
	return lapsed && !r.changes
}

// end marks the request as answered. go-fuse reuses its interrupt channel afterwards.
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
	var tick <-chan time.Time
	if r.closes {
		tick = time.Tick(checkEvery)
	}
	for !closed(r.interrupt) && !closed(r.abandoned) {
		select {
		case <-r.answered:
			return
		case <-r.interrupt:
		case <-r.abandoned:
		case <-tick:
			if r.letsExit() {
				r.gaveUp.Store(true)
				close(r.done)
				return
			}
		}
	}
	for began := time.Now(); r.set != nil && !closed(r.abandoned) && !r.giveUp(time.Since(began)); {
		select {
		case <-r.answered:
			return
		case <-time.After(checkEvery):
		}
	}
	close(r.done)
}

// Err implements context.Context.
func (r *request) Err() error {
	if (closed(r.interrupt) || closed(r.abandoned) || r.gaveUp.Load()) && closed(r.Done()) {
		return context.Canceled
	}
	return nil
}

// Thread returns the caller's thread, by which the prefetch cache tells a loader's workers apart.
func (r *request) Thread() uint32 { return r.thread }

// Deadline implements context.Context.
func (*request) Deadline() (time.Time, bool) { return time.Time{}, false }

// Value implements context.Context.
func (r *request) Value(key any) any {
	if key == (caller.GroupKey{}) {
		return groupOf(r.thread)
	}
	if key == (caller.JobKey{}) {
		return r.job()
	}
	if key == (caller.InheritedKey{}) {
		return isOtherProcess(r.thread, r.opener)
	}
	if key == (caller.CachesKey{}) {
		return r.caches
	}
	if key == (caller.WaitingKey{}) && r.set != nil && r.set.relay != nil {
		return r.set.relay.WaitingFor(r.thread)
	}
	if r.set == nil || r.set.spans == nil || key != (observe.SpanKey{}) {
		return nil
	}
	span, _ := r.set.spans.Load(r.interrupt)
	return span
}

// job returns the caller's process group, or nil. A server that relays its clients' calls is none of their jobs.
func (r *request) job() caller.Job {
	group := groupOf(r.thread)
	if group == 0 || !r.direct {
		return nil
	}
	return processGroup{group, r.thread}
}

// relayedPortal is a portal whose mount is used by a server, on behalf of clients on other machines.
type relayedPortal interface {
	WaitingFor(thread uint32) caller.Waiting
}

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
