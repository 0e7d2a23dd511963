package wire

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/spokefs/spokefs/fabric"
	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
	"github.com/spokefs/spokefs/storage"
)

// Elsewhere is the error of a hub node that does not lead a namespace and names who does, or may. It is
// Unavailable to whoever does not look closer.
type Elsewhere struct{ Hub string } // where spokes reach that node

// Error says it in words.
func (e *Elsewhere) Error() string { return "led by " + e.Hub + ": " + fabric.Unavailable.Error() }

// Unwrap makes it Unavailable.
func (e *Elsewhere) Unwrap() error { return fabric.Unavailable }

// hubNode is one node of the hub.
type hubNode struct {
	addr    string
	conns   []*grpc.ClientConn // for control, for other calls, and one per lane
	lanes   []*lane            // content
	ours    fabric.Versions
	greeted atomic.Bool // it speaks our version
}

// The connections of a hubNode; from content on there is one per lane.
const (
	control = iota
	calls
	content
)

// take chooses the least busy lane for a transfer, which must leave it afterwards. Bytes in a connection's buffers
// cannot be overtaken, so fetches ahead of readers stay off the first lane, and demand stays off theirs.
func (n *hubNode) take(c storage.Class) *lane {
	lanes := n.lanes
	if isAhead(c) && len(lanes) > 1 {
		lanes = lanes[1:]
	}
	best := lanes[0]
	for _, l := range lanes[1:] {
		if l.busy.Load() < best.busy.Load() && (c != storage.Demand || l.ahead.Load() == 0) {
			best = l
		}
	}
	best.count(c, 1)
	return best
}

func isAhead(c storage.Class) bool { return c == storage.ReadAhead || c == storage.Prefetch }

// greet agrees on a version, once. Its error is one of gRPC.
func (n *hubNode) greet(ctx context.Context) error {
	if n.greeted.Load() {
		return nil
	}
	r, err := pb.NewFabricClient(n.conns[calls]).Hello(ctx, &pb.HelloRequest{Min: n.ours.Min, Max: n.ours.Max})
	if err != nil {
		return err
	}
	if !n.ours.Has(r.Version) {
		return toStatus(&fabric.Error{Op: "hello", Code: fabric.Unsupported}, false)
	}
	n.greeted.Store(true)
	return nil
}

// spot is where a namespace is taken to be led. It ends when that turns out to be elsewhere: calls
// that wait there, maybe for a node that is frozen or cut off, end with it.
type spot struct {
	node *hubNode
	ctx  context.Context
	end  context.CancelFunc
}

// bind ends a call with its spot too.
func (s *spot) bind(ctx context.Context) (context.Context, context.CancelFunc) {
	call, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(s.ctx, cancel)
	return call, func() {
		stop()
		cancel()
	}
}

// at gives the spot of a namespace; "" is for what any node can answer.
func (c *Client) at(ns string) *spot {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.spots[ns]; s != nil {
		return s
	}
	return c.moveTo(ns, c.nodes[0])
}

// moveTo makes a node the one that leads a namespace; mu is held.
func (c *Client) moveTo(ns string, n *hubNode) *spot {
	if old := c.spots[ns]; old != nil {
		old.end()
	}
	s := &spot{node: n}
	s.ctx, s.end = context.WithCancel(context.Background())
	c.spots[ns] = s
	return s
}

// elsewhere learns from a call that failed at a spot, and says whether another is worth a try now.
func (c *Client) elsewhere(ns string, at *spot, err error) bool {
	p := problemOf(err)
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.spots[ns] != at:
		return true // another call has found out
	case p != nil && p.Hub != "":
		if p.Hub == at.node.addr {
			return false
		}
		n, err := c.nodeOf(p.Hub)
		if err != nil {
			return false
		}
		c.moveTo(ns, n)
		return true
	case p != nil || len(c.nodes) < 2:
		return false // it answered, or there is no other
	}
	i := slices.Index(c.nodes, at.node) // -1: it is no node any more
	c.moveTo(ns, c.nodes[(i+1)%len(c.nodes)])
	return true
}

// nodeOf gives the node of an address, a new one if it is not known yet; mu is held.
func (c *Client) nodeOf(addr string) (*hubNode, error) {
	for _, n := range c.nodes {
		if n.addr == addr {
			return n, nil
		}
	}
	if len(c.nodes) >= maxHubs {
		return nil, fabric.TooBig
	}
	n, err := c.dial(addr)
	if err == nil {
		c.nodes = append(c.nodes, n)
	}
	return n, err
}

// route is one kind of connection to whichever node leads a namespace. It implements
// grpc.ClientConnInterface. A call that a node cannot carry out, since it does not lead or cannot be
// reached, is made at the next one: all calls of a session may be made again (docs/protocols/wire.md).
type route struct {
	c    *Client
	ns   string
	kind int
}

// Invoke implements grpc.ClientConnInterface.
func (r route) Invoke(ctx context.Context, method string, args, reply any, opts ...grpc.CallOption) error {
	var trailer metadata.MD
	opts = append(slices.Clip(opts), grpc.Trailer(&trailer))
	for tries := 0; ; tries++ {
		at := r.c.at(r.ns)
		call, done := at.bind(ctx)
		err := at.node.greet(call)
		if err == nil {
			err = at.node.conns[r.kind].Invoke(call, method, args, reply, opts...)
		}
		done()
		if p, ok := decodePosition(trailer[positionKey]); ok {
			r.c.positions.note(r.ns, p)
		}
		if err == nil || errors.Is(ctx.Err(), context.Canceled) {
			return err
		}
		if !r.c.elsewhere(r.ns, at, err) || ctx.Err() != nil || tries >= maxHubs {
			return err
		}
	}
}

// NewStream implements grpc.ClientConnInterface.
func (r route) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	at := r.c.at(r.ns)
	call, done := at.bind(ctx)
	err := at.node.greet(call)
	var s grpc.ClientStream
	if err == nil {
		s, err = at.node.conns[r.kind].NewStream(call, desc, method, opts...)
	}
	if err != nil {
		done()
		r.c.elsewhere(r.ns, at, err)
		return nil, err
	}
	context.AfterFunc(call, done) // who breaks off ends ctx
	return &routed{ClientStream: s, done: done, failed: func(err error) { r.c.elsewhere(r.ns, at, err) }}, nil
}

// routed learns from the end of a stream.
type routed struct {
	grpc.ClientStream
	done   func()
	failed func(err error)
}

// RecvMsg implements grpc.ClientStream.
func (r *routed) RecvMsg(m any) error {
	err := r.ClientStream.RecvMsg(m)
	if err != nil {
		if !errors.Is(err, io.EOF) && r.Context().Err() == nil {
			r.failed(err)
		}
		r.done()
	}
	return err
}
