package nfs

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/spokefs/spokefs/protocols/internal/splice"
)

// conn is one connection.
type conn struct {
	s      *Server
	net    net.Conn
	socket syscall.RawConn // nil unless data can be spliced to it
	from   netip.Addr
	// privileged is whether the client's port is one that only its root can bind.
	privileged bool
	answer     answerer
	// ctx ends with the connection, and has no deadline.
	ctx context.Context
	// serving ends with the listener.
	serving context.Context
	// changing has the XIDs of the changes that are being carried out.
	changing sync.Map
	// callbacks has a channel for the reply to each call to the client, by XID.
	callbacks    sync.Map
	lastCallback atomic.Uint32

	// One goroutine at a time is the reader, and uses in and records.
	in        *bufio.Reader
	records   *recordReader
	readEnded chan struct{}
	slots     chan struct{} // one for each running call, and one for the record that is being read
	calls     sync.WaitGroup
	inline    inliner

	writer       chan struct{}             // a lock that is held while a reply is written
	writingSince atomic.Pointer[time.Time] // nil between replies
	writeBy      time.Time                 // the socket's deadline; writer guards it
}

// readBuffer has room for a dozen calls without data. Larger reads bypass it.
const readBuffer = 2 << 10

// serve answers calls until the connection ends.
func (s *Server) serve(serving context.Context, nc net.Conn, from netip.Addr, answer answerer) {
	defer nc.Close()
	ctx, cancel := context.WithCancel(serving)
	stop := context.AfterFunc(ctx, func() { nc.Close() })
	defer stop()
	in := bufio.NewReaderSize(nc, readBuffer)
	c := &conn{
		s: s, net: nc, socket: splice.Socket(nc), from: from, privileged: isPrivileged(nc.RemoteAddr()),
		answer: answer, ctx: ctx, serving: serving, writer: make(chan struct{}, 1),
		in: in, records: newRecordReader(in, s.cfg), readEnded: make(chan struct{}), slots: make(chan struct{}, s.cfg.Outstanding),
	}
	c.inline = inliner{read: c.read, cores: runtime.GOMAXPROCS(0)}
	go c.read()
	<-c.readEnded
	cancel()
	c.calls.Wait()
}

// read reads and starts calls until the connection ends, or until another goroutine has become the reader.
func (c *conn) read() {
	for {
		b, record, err := c.nextRecord()
		if err != nil {
			if errors.Is(err, errRecordTooLong) || errors.Is(err, errFragments) || errors.Is(err, errRecordEmpty) {
				c.s.log.Warn("nfs: closing a connection after a malformed record", "client", c.from, "error", err)
			}
			close(c.readEnded)
			return
		}
		c.calls.Add(1)
		ctx := &callContext{conn: c, began: time.Now()}
		if !c.inline.suits(len(record), c.in.Buffered() > 0, len(c.slots)) {
			go func() {
				growStack(0)
				c.run(ctx, b, record)
			}()
			continue
		}
		c.inline.begin(ctx)
		c.run(ctx, b, record)
		if !c.inline.end(ctx) {
			return
		}
	}
}

// growStack gives a new goroutine the stack that a call needs, while copying it is still cheap. Growing it step by
// step, deep inside the call, took an eighth of the server's time.
//
//go:noinline
func growStack(i int) byte {
	var frame [20 << 10]byte
	return frame[i]
}

// nextRecord takes a slot, and returns the next record with its block. A client may be idle between records for any time,
// and holds no block meanwhile.
func (c *conn) nextRecord() (*block, []byte, error) {
	select {
	case c.slots <- struct{}{}:
	case <-c.ctx.Done():
		return nil, nil, c.ctx.Err()
	}
	p, err := c.in.Peek(markSize)
	if err != nil {
		return nil, nil, err
	}
	mark := binary.BigEndian.Uint32(p)
	size := int(mark &^ lastFragment)
	if arrived := mark&lastFragment != 0 && size <= c.in.Buffered()-markSize; !arrived {
		c.net.SetReadDeadline(time.Now().Add(c.s.cfg.RecordTime))
		defer c.net.SetReadDeadline(time.Time{})
	}
	record, err := c.records.next(c.s.mem.spare(size))
	if err != nil {
		return nil, nil, err
	}
	b, err := c.s.mem.adopt(c.ctx, record)
	return b, record, err
}

// run answers one record, and frees its block and its slot.
func (c *conn) run(ctx *callContext, b *block, record []byte) {
	if err := c.call(ctx, b, record); err != nil {
		c.net.Close() // the reader ends too
	}
	ctx.finish()
	<-c.slots
	c.calls.Done()
}

// call answers one record and frees its block. An error ends the connection.
func (c *conn) call(ctx *callContext, b *block, record []byte) error {
	if c.deliverReply(record) {
		c.s.mem.free(b)
		return nil
	}
	r := c.s.requests.Get().(*request)
	*r = request{s: c.s, conn: c, call: ctx, from: c.from, out: enc{r.out.p[:0]}}
	defer c.s.requests.Put(r)
	began := time.Now()
	ok := c.answer(ctx, r, record)
	c.inline.observe(time.Since(began))
	c.s.mem.free(b) // now, because the client may be slow to take the reply
	defer r.dropData()
	if !ok {
		return errNotCall
	}
	if r.silent || c.ctx.Err() != nil { // a call that was cut short is sent again, and answered then
		return nil
	}
	return c.send(r)
}
