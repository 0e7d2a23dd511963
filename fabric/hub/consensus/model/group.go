package model

import (
	"bytes"
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// GroupConfig configures a Group. The zero value is three nodes without any delay.
type GroupConfig struct {
	// Nodes is the number of nodes. Default 3.
	Nodes int
	Seed  uint64
	// Commit returns how long an entry takes to reach a quorum, and Lag how long a follower takes to apply it. A
	// barrier has no bytes. nil means no delay. They are called without a lock.
	Commit func(entry []byte) time.Duration
	Lag    func(node int, entry []byte) time.Duration
	// Forget decides whether a proposal is answered with Unknown although nothing is wrong. It still commits, unless
	// the leader changes first. nil means never.
	Forget func(entry []byte) bool
}

// Group models the log of several nodes, each with a replica that applies it at its own pace. Leaders change on
// command, and a partitioned one keeps believing that it leads. As in Raft, a prefix of a deposed leader's uncommitted
// entries may still commit, and their proposers get Unknown. With a Commit or a Lag it uses timers, and is meant for a
// testing/synctest bubble.
type Group struct {
	cfg   GroupConfig
	nodes []*Node

	mu     sync.Mutex // guards the fields below and those of the Nodes; held while a replica applies
	rng    *rand.Rand
	log    []*proposal // committed
	term   fabric.Term
	counts Counts
}

// Node is one node's end of a Group; it implements hub.Log.
type Node struct {
	g       *Group
	number  int
	apply   Apply
	applied int // of Group.log
	term    fabric.Term
	ours    bool
	cut     bool
	changed chan struct{}
	flight  []*proposal // a leader's uncommitted entries, in order
}

// proposal is an entry; a barrier has no cmd.
type proposal struct {
	cmd     []byte
	barrier bool
	from    *Node
	result  []byte
	err     error
	over    bool
	done    chan struct{} // closed when it has an outcome
}

// NewGroup returns a group whose node 0 leads the first term. apply returns each node's state machine.
func NewGroup(cfg GroupConfig, apply func(node int) Apply) *Group {
	if cfg.Nodes == 0 {
		cfg.Nodes = 3
	}
	g := &Group{cfg: cfg, rng: rand.New(rand.NewPCG(cfg.Seed, 2))}
	for i := range cfg.Nodes {
		g.nodes = append(g.nodes, &Node{g: g, number: i, apply: apply(i), changed: make(chan struct{})})
	}
	g.Elect(0)
	return g
}

// Node returns a node's end.
func (g *Group) Node(i int) *Node { return g.nodes[i] }

// Propose implements hub.Log.
func (n *Node) Propose(ctx context.Context, cmd []byte) ([]byte, error) {
	p := &proposal{cmd: bytes.Clone(cmd)}
	if err := n.send(ctx, p); err != nil {
		return nil, err
	}
	return p.result, nil
}

// Barrier implements hub.Log.
func (n *Node) Barrier(ctx context.Context) error {
	err := n.send(ctx, &proposal{barrier: true})
	if err != nil {
		return fabric.Unavailable
	}
	return nil
}

// Leading implements hub.Log.
func (n *Node) Leading() (fabric.Term, bool, <-chan struct{}) {
	n.g.mu.Lock()
	defer n.g.mu.Unlock()
	return n.term, n.ours, n.changed
}

// send proposes an entry and waits for its outcome.
func (n *Node) send(ctx context.Context, p *proposal) error {
	if ctx.Err() != nil {
		return fabric.Unavailable
	}
	g := n.g
	p.from, p.done = n, make(chan struct{})
	g.mu.Lock()
	if !n.ours {
		g.mu.Unlock()
		return fabric.Unavailable
	}
	n.flight = append(n.flight, p)
	g.mu.Unlock()
	forget := g.cfg.Forget != nil && !p.barrier && g.cfg.Forget(p.cmd)
	g.later(p)
	if forget {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.counts.Unknown++
		return fabric.Unknown
	}
	select {
	case <-p.done:
		return p.err
	case <-ctx.Done():
		return fabric.Unknown
	}
}

// later commits an entry after its delay.
func (g *Group) later(p *proposal) {
	if g.cfg.Commit == nil {
		g.commit(p.from, p)
		return
	}
	time.AfterFunc(g.cfg.Commit(p.cmd), func() { g.commit(p.from, p) })
}

// commit commits p and everything that its leader sent before it.
func (g *Group) commit(n *Node, p *proposal) {
	g.mu.Lock()
	if p.over || n.term != g.term || n.cut {
		g.mu.Unlock()
		return // already decided, or left to the next election or the end of the partition
	}
	for i, q := range n.flight {
		g.enter(q)
		if q == p {
			n.flight = n.flight[i+1:]
			break
		}
	}
	n.catchUp()
	g.mu.Unlock()
	g.spread(p.cmd)
}

// enter appends an entry to the committed log. The caller holds mu.
func (g *Group) enter(p *proposal) {
	g.log = append(g.log, p)
	g.counts.Entries++
	if p.barrier {
		g.counts.Barriers++
	}
}

// spread lets the followers apply the committed entries, each after its lag.
func (g *Group) spread(entry []byte) {
	for _, n := range g.nodes {
		learn := func() {
			g.mu.Lock()
			defer g.mu.Unlock()
			if !n.cut {
				n.catchUp()
			}
		}
		if g.cfg.Lag == nil {
			learn()
		} else {
			time.AfterFunc(g.cfg.Lag(n.number, entry), learn)
		}
	}
}

// catchUp applies all committed entries and answers their proposers at this node. The caller holds mu.
func (n *Node) catchUp() {
	for ; n.applied < len(n.g.log); n.applied++ {
		p := n.g.log[n.applied]
		var res []byte
		if !p.barrier {
			res = n.apply(uint64(n.applied+1), p.cmd)
		}
		if p.from == n && !p.over {
			p.result = res
			p.end(nil)
		}
	}
}

func (p *proposal) end(err error) {
	if !p.over {
		p.over, p.err = true, err
		close(p.done)
	}
}

// Elect makes a node the leader of the next term. It must be able to reach a quorum. A partitioned former leader keeps
// believing that it leads.
func (g *Group) Elect(i int) {
	g.mu.Lock()
	for _, old := range g.nodes {
		if old.term != g.term || len(old.flight) == 0 {
			continue
		}
		// The new leader's log has a prefix of the entries in flight, and commits it with its own.
		kept := g.rng.IntN(len(old.flight) + 1)
		for _, p := range old.flight[:kept] {
			g.counts.Late++
			g.enter(p)
		}
		g.counts.Lost += len(old.flight) - kept
		if !old.ours {
			old.flight = nil // their proposers have received Unknown
		}
	}
	g.term++
	n := g.nodes[i]
	for _, old := range g.nodes {
		if old.ours && (old == n || !old.cut) {
			old.stepDown()
		}
	}
	n.term, n.ours = g.term, true
	n.turn()
	g.mu.Unlock()
	g.spread(nil)
}

// StepDown ends a node's belief that it leads.
func (g *Group) StepDown(i int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.nodes[i].ours {
		g.nodes[i].stepDown()
	}
}

// stepDown answers all pending proposals with Unknown. Entries of the current term stay in flight until the next
// election decides them. The caller holds mu.
func (n *Node) stepDown() {
	n.ours = false
	for _, p := range n.flight {
		n.g.counts.Unknown++
		p.end(fabric.Unknown)
	}
	if n.term != n.g.term {
		n.flight = nil
	}
	n.turn()
}

func (n *Node) turn() {
	close(n.changed)
	n.changed = make(chan struct{})
}

// Cut partitions a node from the others, or heals the partition. The node must not be needed for a quorum.
func (g *Group) Cut(i int, cut bool) {
	n := g.nodes[i]
	g.mu.Lock()
	n.cut = cut
	var last *proposal
	if !cut {
		if n.ours && n.term != g.term {
			n.stepDown() // it hears of the newer term
		} else if n.ours && len(n.flight) > 0 {
			last = n.flight[len(n.flight)-1]
		}
	}
	g.mu.Unlock()
	if last != nil {
		g.later(last)
	}
	if !cut {
		g.spread(nil)
	}
}

// Settle applies all that is committed at every node, at once.
func (g *Group) Settle() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, n := range g.nodes {
		n.catchUp()
	}
}

// Counts returns the counts so far.
func (g *Group) Counts() Counts {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.counts
}
