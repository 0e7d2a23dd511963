package rpc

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

	"github.com/spokefs/spokefs/internal/stack"
	"github.com/spokefs/spokefs/protocols/internal/splice"
	"github.com/spokefs/spokefs/protocols/nfs/internal/xdr"
)

// Conn is one connection.
type Conn struct {
	s      *Server
	Net    net.Conn
	socket syscall.RawConn // nil unless data can be spliced to it
	from   netip.Addr
	answer Answerer
	trust  connTrust
	// Ctx ends with the connection, and has no deadline.
	Ctx context.Context
	// Serving ends with the listener.
	Serving context.Context
	// Changing has the XIDs of the changes that are being carried out.
	Changing sync.Map
	// callbacks has a channel for the reply to each call to the client, by XID.
	callbacks    sync.Map
	lastCallback atomic.Uint32
	// StaleClient is the client ID of version 4 that was last refused, until the client has a session again.
	StaleClient atomic.Uint64
	// Version3 counts the calls of that version over all connections from this one's address.
	Version3   *Traffic
	relays     sync.Map              // from the tag of a node to a *relay
	calledBack atomic.Pointer[relay] // the last that has carried a callback

	// One goroutine at a time is the reader, and uses in and records.
	in        *bufio.Reader
	records   *RecordReader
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

// Serve answers calls until the connection ends.
func (s *Server) Serve(serving context.Context, nc net.Conn, from netip.Addr, answer Answerer) {
	defer nc.Close()
	ctx, cancel := context.WithCancel(serving)
	stop := context.AfterFunc(ctx, func() { nc.Close() })
	defer stop()
	in := bufio.NewReaderSize(nc, readBuffer)
	c := &Conn{
		s: s, Net: nc, socket: splice.Socket(nc), from: from, Version3: s.trafficOf(from),
		answer: answer, Ctx: ctx, Serving: serving, writer: make(chan struct{}, 1),
		in: in, records: NewRecordReader(in, s.cfg.MaxRecord, s.cfg.MaxFragments),
		readEnded: make(chan struct{}), slots: make(chan struct{}, s.cfg.Outstanding),
	}
	if s.cfg.Trust != nil {
		c.trust.Trust = s.cfg.Trust(ctx, nc)
	}
	c.inline = inliner{read: c.read, cores: runtime.GOMAXPROCS(0)}
	go c.read()
	<-c.readEnded
	cancel()
	c.calls.Wait()
}

// read reads and starts calls until the connection ends, or until another goroutine has become the reader.
func (c *Conn) read() {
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
		ctx := &CallContext{conn: c, began: time.Now()}
		if !c.inline.suits(len(record), c.in.Buffered() > 0, len(c.slots)) {
			go func() {
				stack.Grow()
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

// nextRecord takes a slot, and returns the next record with its block. A client may be idle between records for any time,
// and holds no block meanwhile.
func (c *Conn) nextRecord() (*Block, []byte, error) {
	select {
	case c.slots <- struct{}{}:
	case <-c.Ctx.Done():
		return nil, nil, c.Ctx.Err()
	}
	p, err := c.in.Peek(MarkSize)
	if err != nil {
		return nil, nil, err
	}
	mark := binary.BigEndian.Uint32(p)
	size := int(mark &^ lastFragment)
	if arrived := mark&lastFragment != 0 && size <= c.in.Buffered()-MarkSize; !arrived {
		c.Net.SetReadDeadline(time.Now().Add(c.s.cfg.RecordTime))
		defer c.Net.SetReadDeadline(time.Time{})
	}
	record, err := c.records.Next(c.s.mem.spare(size))
	if err != nil {
		return nil, nil, err
	}
	b, err := c.s.mem.adopt(c.Ctx, record)
	return b, record, err
}

// run answers one record, and frees its block and its slot.
func (c *Conn) run(ctx *CallContext, b *Block, record []byte) {
	if err := c.call(ctx, b, record); err != nil {
		c.Net.Close() // the reader ends too
	}
	ctx.finish()
	<-c.slots
	c.calls.Done()
}

// call answers one record and frees its block. An error ends the connection.
func (c *Conn) call(ctx *CallContext, b *Block, record []byte) error {
	if c.deliverReply(record) {
		c.s.mem.Free(b)
		return nil
	}
	r := c.s.requests.Get().(*Request)
	*r = Request{Mem: c.s.mem, Conn: c, Call: ctx, From: c.from, Out: xdr.Encoder{Buf: r.Out.Buf[:0]}}
	defer c.s.requests.Put(r)
	began := time.Now()
	ok := c.answer(ctx, r, record)
	c.inline.observe(time.Since(began))
	c.s.mem.Free(b) // now, because the client may be slow to take the reply
	defer r.DropData()
	if !ok {
		return errNotCall
	}
	if r.Silent || c.Ctx.Err() != nil { // a call that was cut short is sent again, and answered then
		return nil
	}
	return c.send(r)
}
