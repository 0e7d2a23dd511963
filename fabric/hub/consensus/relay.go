package consensus

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/retry"
)

// The requests between nodes; see docs/internals/protocols/hubs.md.
const (
	askCommand  byte = 1 // propose this
	askBarrier  byte = 2 // propose an entry without a command
	askReached  byte = 3 // which entry has been applied there
	askMember   byte = 4 // whether a node is a member
	askStop     byte = 5 // take a view of the state before an entry
	askDigest   byte = 6 // the digest of that view
	askProgress byte = 7 // how far it has come with joining
)

// Limits of relays.
const (
	maxRelayed = 64               // connections that a node serves for a group
	relayTime  = 30 * time.Second // for a request and its answer
	dialTime   = 5 * time.Second
)

// relay carries proposals to the leader from nodes that do not lead.
type relay struct {
	log    *Log
	layer  raft.StreamLayer
	places chan struct{}

	mu    sync.Mutex // guards all below
	idle  []*line    // to the address of the last leader
	conns map[net.Conn]bool
	ended bool
}

// line is a connection to another node, which carries one request at a time.
type line struct {
	addr string
	net.Conn
	r *bufio.Reader
}

func newRelay(l *Log, layer raft.StreamLayer) *relay {
	return &relay{log: l, layer: layer, places: make(chan struct{}, maxRelayed), conns: map[net.Conn]bool{}}
}

// Anywhere returns a hub.Log that sends proposals to the leader, whichever node that is. Its Leading method still
// describes this node.
type Anywhere struct{ *Log }

// Propose implements hub.Log.
func (a Anywhere) Propose(ctx context.Context, cmd []byte) ([]byte, error) {
	if len(cmd) == 0 || len(cmd) > a.cfg.MaxEntry {
		return nil, &fabric.Error{Op: "propose", Code: fabric.Invalid, Err: fmt.Errorf("command of %d bytes", len(cmd))}
	}
	return a.ask(ctx, cmd)
}

// Barrier implements hub.Log.
func (a Anywhere) Barrier(ctx context.Context) error {
	_, err := a.ask(ctx, nil)
	return err
}

func (a Anywhere) ask(ctx context.Context, cmd []byte) ([]byte, error) {
	if _, ours, _ := a.Leading(); ours || a.relay == nil {
		x := a.enqueue(ctx, cmd)
		return x.result, x.err
	}
	member := a.disk.untilWithdrawn()
	if member.Err() != nil { // it could not apply the entry
		return nil, errStalled
	}
	leader := a.Leader()
	if leader.Addr == "" || leader.ID == a.cfg.Node {
		return nil, &fabric.Error{Op: "propose", Code: fabric.Unavailable, Err: errors.New("no leader is known")}
	}
	kind := askCommand
	if cmd == nil {
		kind = askBarrier
	}
	ctx, cancel := a.whileLeads(ctx, leader)
	defer cancel()
	defer context.AfterFunc(member, cancel)()
	x := a.relay.call(ctx, leader.Addr, kind, cmd)
	if x.err == nil {
		if err := a.fsm.await(ctx, x.index); err != nil {
			return nil, &fabric.Error{Op: "propose", Code: fabric.Unknown, Err: err}
		}
	}
	return x.result, x.err
}

// whileLeads cancels a context when a member is no longer the leader as far as this node knows. A frozen or partitioned
// one would neither answer nor hang up.
func (l *Log) whileLeads(ctx context.Context, leader Voter) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		for ctx.Err() == nil && l.Leader() == leader {
			retry.Sleep(ctx, l.cfg.Election)
		}
	}()
	return ctx, cancel
}

// reached asks a node for its applied index.
func (r *relay) reached(ctx context.Context, addr string) (uint64, error) {
	x := r.call(ctx, addr, askReached, nil)
	return x.index, x.err
}

// call makes one request. It returns Unavailable if it was not sent, and Unknown if it was sent and got no reply.
func (r *relay) call(ctx context.Context, addr string, kind byte, cmd []byte) answer {
	c, err := r.take(addr)
	if err != nil {
		return answer{err: &fabric.Error{Op: "relay", Code: fabric.Unavailable, Err: err}}
	}
	stop := context.AfterFunc(ctx, func() { c.Close() })
	c.SetDeadline(time.Now().Add(relayTime))
	req := append(binary.LittleEndian.AppendUint32([]byte{kind}, uint32(len(cmd))), cmd...)
	_, err = c.Write(req)
	var a answer
	if err == nil {
		a, err = readAnswer(c.r, r.log.cfg.MaxEntry)
	}
	if err != nil || !stop() {
		r.drop(c)
		if err != nil {
			r.closeIdle(addr)
			return answer{err: &fabric.Error{Op: "relay", Code: fabric.Unknown, Err: err}}
		}
		return a
	}
	r.put(c)
	return a
}

func readAnswer(r io.Reader, limit int) (a answer, err error) {
	var head [13]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return a, err
	}
	n := binary.LittleEndian.Uint32(head[9:])
	if int64(n) > int64(limit) {
		return a, fmt.Errorf("an answer of %d bytes", n)
	}
	if code := fabric.Code(head[0]); code != fabric.OK {
		a.err = &fabric.Error{Op: "propose", Code: code}
	}
	a.index, a.result = binary.LittleEndian.Uint64(head[1:]), make([]byte, n)
	_, err = io.ReadFull(r, a.result)
	return a, err
}

// closeIdle closes the idle connections to a node that may have restarted, so that the next call makes a new one.
func (r *relay) closeIdle(addr string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.idle = slices.DeleteFunc(r.idle, func(c *line) bool {
		if c.addr == addr {
			delete(r.conns, c.Conn)
			c.Close()
		}
		return c.addr == addr
	})
}

// take returns a connection to a node, an idle one if there is one.
func (r *relay) take(addr string) (*line, error) {
	r.mu.Lock()
	for len(r.idle) > 0 {
		c := r.idle[len(r.idle)-1]
		r.idle = r.idle[:len(r.idle)-1]
		if c.addr == addr {
			r.mu.Unlock()
			return c, nil
		}
		delete(r.conns, c.Conn)
		c.Close()
	}
	r.mu.Unlock()
	conn, err := r.layer.Dial(raft.ServerAddress(addr), dialTime)
	if err != nil {
		return nil, err
	}
	if !r.own(conn) {
		return nil, net.ErrClosed
	}
	return &line{addr: addr, Conn: conn, r: bufio.NewReader(conn)}, nil
}

// own registers a connection so that close ends it. It reports false if the relay is already closed.
func (r *relay) own(c net.Conn) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ended {
		c.Close()
		return false
	}
	r.conns[c] = true
	return true
}

func (r *relay) put(c *line) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.idle = append(r.idle, c)
}

func (r *relay) drop(c *line) {
	r.disown(c.Conn)
	c.Close()
}

func (r *relay) disown(c net.Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.conns, c)
}

// serve answers other nodes until the log is closed.
func (r *relay) serve() {
	var wg sync.WaitGroup
	defer wg.Wait()
	for {
		c, err := r.layer.Accept()
		if err != nil {
			return
		}
		select {
		case r.places <- struct{}{}:
		default:
			c.Close() // they try again
			continue
		}
		if !r.own(c) {
			return
		}
		wg.Go(func() {
			defer func() { <-r.places }()
			defer r.disown(c)
			defer c.Close()
			r.answer(c)
		})
	}
}

// answer serves one connection.
func (r *relay) answer(c net.Conn) {
	in := bufio.NewReader(c)
	for {
		var head [5]byte
		if _, err := io.ReadFull(in, head[:]); err != nil {
			return
		}
		n := binary.LittleEndian.Uint32(head[1:])
		if int64(n) > int64(r.log.cfg.MaxEntry) {
			return
		}
		cmd := make([]byte, n)
		if _, err := io.ReadFull(in, cmd); err != nil {
			return
		}
		a := r.do(head[0], cmd)
		out := []byte{byte(fabric.CodeOf(a.err))}
		out = binary.LittleEndian.AppendUint64(out, a.index)
		out = binary.LittleEndian.AppendUint32(out, uint32(len(a.result)))
		c.SetWriteDeadline(time.Now().Add(relayTime))
		if _, err := c.Write(append(out, a.result...)); err != nil {
			return
		}
	}
}

// do executes a request. A node that does not lead refuses a proposal and does not pass it on.
func (r *relay) do(kind byte, cmd []byte) answer {
	ctx, cancel := context.WithTimeout(r.log.ctx, relayTime)
	defer cancel()
	switch {
	case r.log.disk.stalled.Load(): // so that it is not handed the lead
		return answer{err: errStalled}
	case kind == askReached:
		seen, _ := r.log.fsm.last()
		if seen == 0 { // nothing applied since the start, which may have been from a snapshot
			seen = r.log.raft.AppliedIndex()
		}
		return answer{index: seen}
	case kind == askBarrier && len(cmd) == 0:
		return r.log.enqueue(ctx, nil)
	case kind == askMember:
		a := answer{err: Anywhere{r.log}.Barrier(ctx)} // a node that lags may not know the newest members
		if a.err == nil && !slices.ContainsFunc(r.log.servers(), func(s raft.Server) bool { return string(s.ID) == string(cmd) }) {
			a.err = fabric.NotExist
		}
		return a
	case (kind == askStop || kind == askDigest) && len(cmd) == 8:
		return r.log.answerAbout(ctx, kind, binary.LittleEndian.Uint64(cmd))
	case kind == askProgress:
		return r.log.answerProgress()
	case kind == askCommand && len(cmd) > 0:
		return r.log.enqueue(ctx, cmd)
	}
	return answer{err: fabric.Invalid}
}

// close ends all connections.
func (r *relay) close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ended = true
	for c := range r.conns {
		c.Close()
	}
	return r.layer.Close()
}
