package bulk

import (
	"context"
	"io"
	"sync"

	"github.com/spokefs/spokefs/internal/bufpool"
)

// outboxSize is how many encrypted bytes wait for the socket before senders wait too. They still fit into a core's cache.
const outboxSize = 256 << 10

// outbox lies below TLS, and holds encrypted bytes until the socket takes them. So a sender never blocks in the socket, where
// it could not be cancelled, and the frames of many streams leave with one system call.
type outbox struct {
	filled  chan struct{} // has a value after a frame is complete
	drained chan struct{} // has a value after the writer has taken bytes

	mu      sync.Mutex // guards the fields below
	pending []*[]byte
	size    int
}

func newOutbox() *outbox {
	return &outbox{filled: make(chan struct{}, 1), drained: make(chan struct{}, 1)}
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Write takes a TLS record, and never waits.
func (o *outbox) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	n := len(o.pending)
	if n == 0 || cap(*o.pending[n-1])-len(*o.pending[n-1]) < len(p) {
		buf := bufpool.Get(2 * outboxSize)
		*buf = (*buf)[:0]
		o.pending = append(o.pending, buf)
		n++
	}
	*o.pending[n-1] = append(*o.pending[n-1], p...)
	o.size += len(p)
	return len(p), nil
}

func (o *outbox) held() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.size
}

// awaitRoom is for one caller at a time.
func (o *outbox) awaitRoom(ctx context.Context) error {
	for o.held() >= outboxSize {
		select {
		case <-o.drained:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// take returns the oldest buffer, or nil.
func (o *outbox) take() *[]byte {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.pending) == 0 {
		return nil
	}
	buf := o.pending[0]
	o.pending = o.pending[:copy(o.pending, o.pending[1:])]
	o.size -= len(*buf)
	signal(o.drained)
	return buf
}

// run writes to the socket until that fails or ctx ends.
func (o *outbox) run(ctx context.Context, socket io.Writer) error {
	for {
		select {
		case <-o.filled:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		for buf := o.take(); buf != nil; buf = o.take() {
			_, err := socket.Write(*buf)
			bufpool.Put(buf)
			if err != nil {
				return err
			}
		}
	}
}
