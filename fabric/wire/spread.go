package wire

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/connectivity"

	"github.com/spokefs/spokefs/fabric"
	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
	"github.com/spokefs/spokefs/storage"
)

// This file spreads content over the hub's nodes. Each session has a favourite node for its transfers, and uses the
// leader whenever that node is not connected or has failed. See docs/internals/hub.md.

const (
	// avoidFor is how long a hub node that does not lead gets no transfers after it has failed.
	avoidFor = 30 * time.Second
	// While it has transfers, a node that does not lead is probed this often, and must answer within probeTimeout.
	// Renewals do that for the leader.
	probeEvery   = time.Second
	probeTimeout = 4 * time.Second
)

// rankHubs orders hub nodes by a session's preference. It is rendezvous hashing, so adding or removing a node moves only
// that node's sessions.
func rankHubs(session fabric.SessionID, nodes []*hubNode) []*hubNode {
	score := func(n *hubNode) uint64 {
		sum := sha256.Sum256(append(session[:], n.addr...))
		return binary.BigEndian.Uint64(sum[:])
	}
	return slices.SortedFunc(slices.Values(nodes), func(a, b *hubNode) int { return cmp.Compare(score(b), score(a)) })
}

// contentNode returns where the session's next transfer goes. It never makes a transfer wait for a handshake.
func (s *Conn) contentNode(mayUseFollower bool) *destination {
	leader := s.c.leaderOf(s.ns)
	s.c.mu.Lock()
	nodes := s.c.nodes
	s.c.mu.Unlock()
	if !mayUseFollower || len(nodes) < 2 {
		return leader
	}
	for _, n := range rankHubs(s.id, nodes) {
		if n == leader.node {
			break
		}
		at := n.follower.destination(n, time.Now())
		if at == nil {
			continue
		}
		switch s.c.connectNode(n) {
		case connectivity.Ready:
			return at
		case connectivity.Connecting:
			return leader
		}
	}
	return leader
}

// connectNode begins to connect a node's usual connections other than that for control. It returns Ready if all are, and
// otherwise Connecting or the state of one that has failed.
func (c *Client) connectNode(n *hubNode) connectivity.State {
	n.greeting.Do(func() { go n.greetEarly() })
	type connection interface {
		GetState() connectivity.State
		Connect()
	}
	conns := []connection{n.conns[calls]}
	for _, l := range c.lanesOf(n, c.cfg.ContentConns) {
		conns = append(conns, l.conn)
	}
	worst := connectivity.Idle
	for _, conn := range conns {
		if state := conn.GetState(); state != connectivity.Ready {
			conn.Connect()
			worst = max(worst, state, connectivity.Connecting)
		}
	}
	return cmp.Or(worst, connectivity.Ready)
}

// greetEarly spares the first transfer a round trip. If it fails, that transfer negotiates by itself.
func (n *hubNode) greetEarly() {
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	n.negotiate(ctx)
}

// follower is what a client knows of a hub node that carries content without leading.
type follower struct {
	mu         sync.Mutex
	current    *destination // ends when the node fails
	avoidUntil time.Time
	transfers  int
	probing    bool
}

// destination returns nil while the node is avoided.
func (f *follower) destination(n *hubNode, now time.Time) *destination {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.current == nil && !now.Before(f.avoidUntil) {
		f.current = newDestination(n)
		f.current.follows = true
	}
	return f.current
}

// avoid ends the node's transfers, which then continue at the leader.
func (f *follower) avoid(now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.current != nil {
		f.current.end()
		f.current, f.avoidUntil = nil, now.Add(avoidFor)
	}
}

// watch probes a follower until done is called, so that a frozen one does not hold a transfer for long.
func (d *destination) watch() (done func()) {
	if !d.follows {
		return func() {}
	}
	f := &d.node.follower
	f.mu.Lock()
	defer f.mu.Unlock()
	f.transfers++
	if !f.probing {
		f.probing = true
		time.AfterFunc(probeEvery, d.node.probe)
	}
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.transfers--
	}
}

// probe checks that a follower answers, and repeats that while it has transfers.
func (n *hubNode) probe() {
	f := &n.follower
	f.mu.Lock()
	f.probing = f.transfers > 0
	needed := f.probing
	f.mu.Unlock()
	if !needed {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	if _, err := pb.NewFabricClient(n.conns[calls]).Hello(ctx, &pb.HelloRequest{Min: n.ours.Min, Max: n.ours.Max}); err != nil {
		f.avoid(time.Now())
	}
	time.AfterFunc(probeEvery, n.probe)
}

// errAskLeader ends a fetch in which a follower could not serve some blob. Only the leader can ask spokes for a lost one.
var errAskLeader = errors.New("a hub node that does not lead lacks a blob")

// followerFailed avoids a follower after an error that is about the node and not about the request.
func followerFailed(ctx context.Context, at *destination, err error) {
	cause, _ := fromBlobs(ctx, err)
	if errors.Is(cause, storage.ErrUnavailable) && !wasBusy(err) && !errors.Is(err, errAskLeader) {
		at.node.follower.avoid(time.Now())
	}
}
