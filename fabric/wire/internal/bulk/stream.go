package bulk

import (
	"context"
	"fmt"
	"io"

	"github.com/spokefs/spokefs/internal/bufpool"
)

// Stream is one request and its reply. One goroutine may send while another receives.
type Stream struct {
	conn *Conn
	id   uint32
	ctx  context.Context
	stop context.CancelCauseFunc

	arrived  chan struct{} // has a value after a message was queued
	credited chan struct{} // has a value after unconfirmed or finished has changed

	// Guarded by Conn.mu.
	queue       []Message
	queued      int64 // the cost of queue
	taken       int64 // the cost of the messages that have left queue since the last credit
	unconfirmed int64 // the cost of the messages that were sent and not yet credited
	finished    bool  // the server has ended the stream
	closed      bool  // nobody receives any more
}

func (c *Conn) newStreamLocked(id uint32) *Stream {
	s := &Stream{conn: c, id: id, arrived: make(chan struct{}, 1), credited: make(chan struct{}, 1)}
	s.ctx, s.stop = context.WithCancelCause(c.ctx)
	c.streams[id] = s
	return s
}

// Open begins a stream at a client, and waits while the connection has MaxStreams. The stream lasts until ctx ends, which it
// must do eventually.
func (c *Conn) Open(ctx context.Context, request []byte) (*Stream, error) {
	if len(request) > maxOpen {
		return nil, fmt.Errorf("a request of %d bytes is too long", len(request))
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	select {
	case c.slots <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case <-c.ctx.Done():
		return nil, c.Err()
	}
	c.mu.Lock()
	if c.retired {
		c.mu.Unlock()
		<-c.slots
		return nil, ErrRetired
	}
	c.lastStream++
	s := c.newStreamLocked(c.lastStream)
	c.mu.Unlock()
	c.write(open, s.id, request, nil)
	context.AfterFunc(ctx, func() {
		if finished := s.close(context.Cause(ctx)); !finished {
			c.write(cancel, s.id, nil, nil)
		}
	})
	return s, nil
}

// Context ends when the client gives up the stream or the connection ends.
func (s *Stream) Context() context.Context { return s.ctx }

// close drops what has not been received, and reports whether the server has ended the stream.
func (s *Stream) close(why error) (finished bool) {
	s.stop(why)
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	for _, m := range s.queue {
		bufpool.Put(m.Buf)
	}
	s.queue, s.closed = nil, true
	return s.finished
}

// Finish ends a stream at the server, with a last message.
func (s *Stream) Finish(last []byte) {
	c := s.conn
	s.close(context.Canceled)
	c.inTurn(c.ctx, func() { // the stream counts while this waits, so a client that does not read cannot open more
		c.mu.Lock()
		c.removeLocked(s)
		c.mu.Unlock()
		c.write(End, s.id, last, nil)
	})
}

// Send sends one message in two parts, of which the first is short. The caller may change both when the call returns. At a
// client it returns io.EOF if the server has ended the stream.
func (s *Stream) Send(kind Kind, first, rest []byte) error {
	size := len(first) + len(rest)
	if !lengthAllowed(kind, int64(size), int64(s.conn.cfg.MaxMessage)) {
		return fmt.Errorf("a message of %d bytes is too long", size)
	}
	for {
		admitted, err := s.admit(costOf(size))
		if err != nil {
			return err
		}
		if admitted {
			return s.conn.inTurn(s.ctx, func() { s.conn.write(kind, s.id, first, rest) })
		}
		select {
		case <-s.credited:
		case <-s.ctx.Done():
		}
	}
}

// admit counts a message against the receiver's window, unless that is full.
func (s *Stream) admit(cost int64) (bool, error) {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	switch {
	case s.finished:
		return false, io.EOF
	case s.ctx.Err() != nil:
		return false, context.Cause(s.ctx)
	case s.unconfirmed >= s.conn.peerWindow:
		return false, nil
	}
	s.unconfirmed += cost
	return true, nil
}

// deliverLocked queues a message, and reports whether it has kept the message's buffer.
func (s *Stream) deliverLocked(m Message) (kept bool, _ error) {
	if s.closed {
		return false, nil
	}
	if s.queued >= max(s.conn.cfg.Window, firstWindow) && !s.finished { // the server's last message needs no room
		return false, fmt.Errorf("%w: the window is exceeded", ErrMalformed)
	}
	s.queue = append(s.queue, m)
	s.queued += costOf(len(*m.Buf))
	signal(s.arrived)
	return true, nil
}

// Receive returns the next message. What has arrived before a connection broke is still delivered.
func (s *Stream) Receive() (Message, error) {
	for {
		err := context.Cause(s.ctx)
		m, freed := s.next()
		if freed > 0 {
			s.conn.write(credit, s.id, number(freed), nil)
		}
		if m.Buf != nil {
			return m, nil
		}
		if err != nil {
			return m, err
		}
		select {
		case <-s.arrived:
		case <-s.ctx.Done():
		}
	}
}

// next takes the oldest message, if there is one. It returns the credit that is due to the sender.
func (s *Stream) next() (m Message, freed int64) {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	if len(s.queue) == 0 {
		return m, 0
	}
	m, s.queue[0] = s.queue[0], Message{}
	s.queue = s.queue[1:]
	s.queued -= costOf(len(*m.Buf))
	s.taken += costOf(len(*m.Buf))
	if 2*s.taken >= min(s.conn.cfg.Window, firstWindow) && !s.finished {
		freed, s.taken = s.taken, 0
	}
	return m, freed
}
