package rpc

import (
	"bufio"
	"context"
	"encoding/binary"
	"net"
	"sync"
	"time"

	"github.com/spokefs/spokefs/protocols/nfs/internal/xdr"
)

// Nodes are the other servers behind this one's address. Each is known by a tag.
type Nodes interface {
	// Dial opens a connection that a node serves as if the client had opened it.
	Dial(ctx context.Context, node uint32, client net.Addr) (net.Conn, error)
	// Serves reports whether it is worth waiting for a node's replies. It may take a few seconds.
	Serves(node uint32) bool
}

// doubtAfter is how long a forwarded call waits before, and between, the questions whether its node still serves.
const doubtAfter = 500 * time.Millisecond

// relay carries calls of one connection to another node, and that node's replies and callbacks back.
type relay struct {
	node    uint32
	ctx     context.Context // ends with the relay
	end     context.CancelFunc
	dialed  chan struct{} // closed when out is set
	stopped chan struct{} // closed when the client gets no more records
	out     net.Conn

	writing sync.Mutex // held while a record is written to out
	replied sync.Map   // from the XID of a call to a channel that is closed once the client has the reply
}

// Forward has another node answer the request. If it reports false, that node may or may not have carried the request out.
func (r *Request) Forward(nodes Nodes, node uint32) bool {
	r.Call.MayWait()
	for range 2 { // a node that closes a connection expects a retransmission
		if r.Conn.relayTo(nodes, node).call(nodes, r.XID, r.record) {
			r.Silent = true
			return true
		}
	}
	return false
}

// relayTo returns the connection's relay to a node.
func (c *Conn) relayTo(nodes Nodes, node uint32) *relay {
	if old, ok := c.relays.Load(node); ok {
		if l := old.(*relay); l.ctx.Err() == nil {
			return l
		}
		c.relays.CompareAndDelete(node, old)
	}
	l := &relay{node: node, dialed: make(chan struct{}), stopped: make(chan struct{})}
	l.ctx, l.end = context.WithCancel(c.Ctx)
	if other, raced := c.relays.LoadOrStore(node, l); raced {
		l.end()
		return other.(*relay)
	}
	c.calls.Go(func() { l.run(nodes, c) })
	return l
}

// Accepted reports whether a request has come over one of the server's connections.
func (s *Server) Accepted(r *Request) bool { return r.Conn != nil && r.Conn.s == s }

// run connects to the node, and passes its records to the client.
func (l *relay) run(nodes Nodes, c *Conn) {
	defer close(l.stopped)
	defer c.relays.CompareAndDelete(l.node, l)
	defer l.end()
	var err error
	if l.out, err = nodes.Dial(l.ctx, l.node, c.Net.RemoteAddr()); err != nil {
		return
	}
	context.AfterFunc(l.ctx, func() { l.out.Close() })
	close(l.dialed)
	in := bufio.NewReaderSize(l.out, readBuffer)
	records := NewRecordReader(in, c.s.cfg.MaxRecord, c.s.cfg.MaxFragments)
	r := &Request{Mem: c.s.mem, Out: xdr.Encoder{Buf: make([]byte, MarkSize)}}
	for {
		mark, err := in.Peek(MarkSize)
		if err != nil {
			return
		}
		if r.Payload, err = records.Next(c.s.mem.spare(int(binary.BigEndian.Uint32(mark) &^ lastFragment))); err != nil {
			return
		}
		xid, isReply := replyXID(r.Payload)
		if !isReply {
			c.calledBack.Store(l)
		}
		if c.send(r) != nil {
			c.Net.Close()
			return
		}
		if isReply {
			if replied, ok := l.replied.LoadAndDelete(xid); ok {
				close(replied.(chan struct{}))
			}
		}
		c.s.mem.Free(&Block{Buf: r.Payload})
		r.Payload = nil
	}
}

// call sends a call, and reports whether the client has got its reply.
func (l *relay) call(nodes Nodes, xid uint32, record []byte) bool {
	entry, _ := l.replied.LoadOrStore(xid, make(chan struct{}))
	replied := entry.(chan struct{})
	defer time.AfterFunc(doubtAfter, func() { l.watch(nodes, replied) }).Stop()
	l.write(record)
	select {
	case <-replied:
	case <-l.stopped:
	}
	_, unanswered := l.replied.Load(xid)
	return !unanswered
}

// watch ends the relay if its node stops serving before it has replied.
func (l *relay) watch(nodes Nodes, replied <-chan struct{}) {
	for nodes.Serves(l.node) {
		select {
		case <-time.After(doubtAfter):
		case <-replied:
			return
		case <-l.ctx.Done():
			return
		}
	}
	l.end()
}

// write sends a record to the node, or ends the relay.
func (l *relay) write(record []byte) {
	select {
	case <-l.dialed:
	case <-l.ctx.Done():
		return
	}
	head := min(len(record), readBuffer) // so that a small call takes one packet
	parts := net.Buffers{append(xdr.AppendWords(nil, uint32(len(record))|lastFragment), record[:head]...)}
	if head < len(record) {
		parts = append(parts, record[head:])
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	if _, err := parts.WriteTo(l.out); err != nil {
		l.end()
	}
}
