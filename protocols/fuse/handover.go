package fuse

import (
	"context"
	"runtime"
	"sync"
	"syscall"
	"time"

	"github.com/spokefs/spokefs/protocols/fuse/internal/opentable"
)

// finishTime is how long each step of a handover waits for what is in flight, before it cancels it.
const finishTime = 5 * time.Second

// handover is the state of a kept mount that its requests see.
type handover struct {
	table         *opentable.Table
	notifications gate

	leaving chan struct{} // closed when no more requests are read; waits for locks end then
	overdue chan struct{} // closed when all other requests must end
}

func newHandover(table *opentable.Table) *handover {
	return &handover{table: table, leaving: make(chan struct{}), overdue: make(chan struct{})}
}

// HandOver stops serving a kept mount and leaves it mounted. Its requests wait for the next process. It returns once the
// kernel's caches have expired, and writers' data is durable or ctx has ended.
func (m *Mount) HandOver(ctx context.Context) {
	m.once.Do(func() {
		m.finishRequests()
		expired := time.After(KeptExpiry)
		m.files.kept.settle(ctx)
		<-expired
		m.stop()
		m.kept.close()
	})
}

// finishRequests answers the requests in flight, or leaves them to the next process.
func (m *Mount) finishRequests() {
	h := m.files.handover
	cancelRequests := sync.OnceFunc(func() { close(h.overdue) })
	// await reports whether done was closed in time, and calls poke meanwhile.
	await := func(done <-chan struct{}, poke func()) bool {
		for end := time.Now().Add(finishTime); time.Now().Before(end); {
			poke()
			select {
			case <-done:
				return true
			case <-time.After(20 * time.Millisecond):
			}
		}
		return false
	}
	// Notifications end first. One waits in the kernel for the reads of its inode, and this process could not exit if those
	// were left to the next.
	if sent := h.notifications.mute(); !await(sent, func() {}) {
		cancelRequests()
		await(sent, func() {})
	}
	close(h.leaving)
	answered := make(chan struct{})
	go func() { m.server.Wait(); close(answered) }()
	if stop := func() { stopReading(m.kept.clone) }; !await(answered, stop) {
		if cancelRequests(); !await(answered, stop) {
			m.files.log.Warn("some requests did not end before the handover, and will fail", "dir", m.dir)
			return // they may have taken effect, so they must not be repeated
		}
	}
	requeue(m.kept.clone)
}

// canceled returns the error for a request that was canceled, and so has had no effect. Once leaving is closed it does
// not return: the request stays unanswered, and the next process gets it.
func (h *handover) canceled() syscall.Errno {
	switch {
	case closed(h.leaving):
		runtime.Goexit()
	case closed(h.overdue):
		return syscall.EIO // the caller has had no signal, and does not expect EINTR
	}
	return syscall.EINTR
}

// overdue returns a channel that is closed when requests must end for a handover, or nil.
func (c *connection) overdue() <-chan struct{} {
	if c.handover == nil {
		return nil
	}
	return c.handover.overdue
}

// gate lets notifications to the kernel pass unless it is muted.
type gate struct {
	mu      sync.Mutex // guards the fields below
	muted   bool
	passing int
	empty   chan struct{} // closed when the last one has passed after mute
}

// mute returns a channel that is closed when no notification is in flight.
func (g *gate) mute() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.muted = true
	g.empty = make(chan struct{})
	if g.passing == 0 {
		close(g.empty)
	}
	return g.empty
}

func (g *gate) unmute() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.muted = false
}

func (g *gate) isMuted() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.muted
}

// isDrained reports whether it is muted, and the last notification has passed.
func (g *gate) isDrained() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.muted && g.passing == 0
}

func (g *gate) pass(send func()) {
	g.mu.Lock()
	if g.muted {
		g.mu.Unlock()
		return
	}
	g.passing++
	g.mu.Unlock()
	send()
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.passing--; g.muted && g.passing == 0 {
		close(g.empty)
	}
}
