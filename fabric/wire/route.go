package wire

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/spokefs/spokefs/fabric"
	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
)

// Elsewhere is the error of a hub node that does not lead a namespace, and names the node that probably does. It
// unwraps to Unavailable.
type Elsewhere struct{ Hub string } // where spokes reach that node

// Error implements error.
func (e *Elsewhere) Error() string { return "led by " + e.Hub + ": " + fabric.Unavailable.Error() }

// Unwrap returns fabric.Unavailable.
func (e *Elsewhere) Unwrap() error { return fabric.Unavailable }

// hubNode is one node of the hub.
type hubNode struct {
	addr     string
	conns    [2]*grpc.ClientConn // for control, and for other calls
	ours     fabric.Versions
	greeted  atomic.Bool // it supports our version
	greeting sync.Once   // see greetEarly

	crowding crowding
	follower follower

	mu     sync.Mutex // guards the fields below
	lanes  []*lane    // the usual ones, and then those that the link has called for
	closed bool
}

// The connections of a hubNode, beside its lanes.
const (
	control = iota
	calls
)

// negotiate negotiates the version once. It returns gRPC errors.
func (n *hubNode) negotiate(ctx context.Context) error {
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

// destination is the hub node that we believe leads a namespace, or one that we believe can serve its content. When that
// turns out to be wrong it is cancelled, which ends the calls that are waiting there, possibly for a frozen or
// partitioned node.
type destination struct {
	node    *hubNode
	ctx     context.Context
	end     context.CancelFunc
	follows bool // it was chosen for content, and is not taken for the leader
}

func newDestination(n *hubNode) *destination {
	d := &destination{node: n}
	d.ctx, d.end = context.WithCancel(context.Background())
	return d
}

// bind makes a call end when the destination is cancelled.
func (s *destination) bind(ctx context.Context) (context.Context, context.CancelFunc) {
	call, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(s.ctx, cancel)
	return call, func() {
		stop()
		cancel()
	}
}

// leaderOf returns the presumed leader of a namespace. The empty name is for calls that any node can answer.
func (c *Client) leaderOf(ns string) *destination {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.spots[ns]; s != nil {
		return s
	}
	return c.setLeaderLocked(ns, c.nodes[0])
}

// setLeaderLocked records the new leader of a namespace.
func (c *Client) setLeaderLocked(ns string, n *hubNode) *destination {
	if old := c.spots[ns]; old != nil {
		old.end()
	}
	s := newDestination(n)
	c.spots[ns] = s
	return s
}

// redirect updates the presumed leader after a failed call, and reports whether to retry at once.
func (c *Client) redirect(ns string, at *destination, err error) bool {
	p := problemOf(err)
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.spots[ns] != at:
		return true // another call has already switched
	case p != nil && p.Hub != "":
		if p.Hub == at.node.addr {
			return false
		}
		n, err := c.nodeLocked(p.Hub)
		if err != nil {
			return false
		}
		c.setLeaderLocked(ns, n)
		return true
	case p != nil || len(c.nodes) < 2:
		return false // the node answered, or there is no other
	}
	i := slices.Index(c.nodes, at.node) // -1 if it has been removed
	c.setLeaderLocked(ns, c.nodes[(i+1)%len(c.nodes)])
	return true
}

// nodeLocked returns the node with an address, and adds it if it is new.
func (c *Client) nodeLocked(addr string) (*hubNode, error) {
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

// route implements grpc.ClientConnInterface for one kind of connection to a namespace's leader. If a node does not lead
// or cannot be reached, it tries the next one, because all session calls are safe to repeat (docs/internals/protocols/wire.md).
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
		at := r.c.leaderOf(r.ns)
		call, done := at.bind(ctx)
		err := at.node.negotiate(call)
		if err == nil {
			began := time.Now()
			if err = at.node.conns[r.kind].Invoke(call, method, args, reply, opts...); err == nil {
				r.c.gauge.noteCall(began, time.Since(began))
			}
		}
		done()
		for _, proof := range trailer[proofKey] {
			r.c.RememberProof(proof)
		}
		if p, ok := decodePosition(trailer[positionKey]); ok {
			r.c.positions.note(r.ns, p)
		}
		if err == nil || errors.Is(ctx.Err(), context.Canceled) {
			return err
		}
		if !r.c.redirect(r.ns, at, err) || ctx.Err() != nil || tries >= maxHubs {
			return err
		}
	}
}

// NewStream implements grpc.ClientConnInterface.
func (r route) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	at := r.c.leaderOf(r.ns)
	call, done := at.bind(ctx)
	err := at.node.negotiate(call)
	var s grpc.ClientStream
	if err == nil {
		s, err = at.node.conns[r.kind].NewStream(call, desc, method, opts...)
	}
	if err != nil {
		done()
		if ctx.Err() == nil { // a caller that has given up says nothing about the node
			r.c.redirect(r.ns, at, err)
		}
		return nil, err
	}
	context.AfterFunc(call, done) // a caller that stops early cancels ctx
	return &routed{ClientStream: s, done: done, failed: func(err error) { r.c.redirect(r.ns, at, err) }}, nil
}

// routed updates the presumed leader when a node refuses its stream.
type routed struct {
	grpc.ClientStream
	done   func()
	failed func(err error)
}

// RecvMsg implements grpc.ClientStream.
func (r *routed) RecvMsg(m any) error {
	err := r.ClientStream.RecvMsg(m)
	if err != nil {
		if problemOf(err) != nil { // a node that is gone is left when the stream is opened again
			r.failed(err)
		}
		r.done()
	}
	return err
}
