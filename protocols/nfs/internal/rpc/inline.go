package rpc

import (
	"sync/atomic"
	"time"
)

const (
	// quickCall is the mean time up to which a connection's calls cost about as much as waking a thread for each.
	quickCall = 100 * time.Microsecond
	// slowCall is the time from which a call counts as stalled.
	slowCall = 4 * quickCall
	// stallCheck is the time between checks for an inline call that waits without saying so: for a disk, a mutex or the socket.
	stallCheck = 2 * time.Millisecond
)

// inliner lets a connection's reader run quick calls itself. If such a call waits, a new goroutine becomes the reader, so
// that the connection's other calls go on (docs/internals/nfs.md).
type inliner struct {
	read  func() // the reader's loop
	cores int

	running  atomic.Pointer[CallContext] // the call that the reader is in; whoever clears it has the right to read
	checking atomic.Bool                 // a check is scheduled
	meanTime atomic.Int64                // of recent calls, as a time.Duration
}

// suits reports whether the reader should run a call of size bytes itself. backlog is whether the next call has arrived,
// and running counts the connection's calls with this one. A backlog is spread over half of the cores.
func (i *inliner) suits(size int, backlog bool, running int) bool {
	quick := size <= SmallBlock && time.Duration(i.meanTime.Load()) <= quickCall
	return quick && (!backlog || running >= i.cores/2)
}

// observe adds a call to the mean, in which a single slow one counts little. A race may lose a sample.
func (i *inliner) observe(took time.Duration) {
	mean := i.meanTime.Load()
	i.meanTime.Store(mean + (int64(min(took, slowCall))-mean)/8)
}

// begin is called by the reader before it runs a call.
func (i *inliner) begin(call *CallContext) {
	i.running.Store(call)
	i.scheduleCheck()
}

// end reports whether the goroutine that has run a call is still the reader.
func (i *inliner) end(call *CallContext) bool { return i.running.CompareAndSwap(call, nil) }

// handOver starts a new reader if the present one is in the given call.
func (i *inliner) handOver(call *CallContext) {
	if i.end(call) {
		go i.read()
	}
}

func (i *inliner) scheduleCheck() {
	if !i.checking.Swap(true) {
		time.AfterFunc(stallCheck, i.check)
	}
}

func (i *inliner) check() {
	i.checking.Store(false)
	switch call := i.running.Load(); {
	case call == nil:
	case time.Since(call.began) > slowCall:
		i.meanTime.Store(int64(slowCall)) // the calls behind it may stall too
		i.handOver(call)
	default:
		i.scheduleCheck()
	}
}
