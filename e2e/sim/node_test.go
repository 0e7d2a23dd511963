package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/disk"
)

// node is one spoke node: a machine with a disk, a clock and a link, on which processes come and go.
type node struct {
	w     *world
	i     int
	name  string
	link  *wan
	clock *clock

	mu      sync.Mutex // guards what follows
	disk    *disk.Mem
	ticket  namespace.Ticket
	process *process
	started chan struct{} // closed when a process serves, replaced when it ends
	crashes int
}

// process is one run of the spoke.
type process struct {
	node   *node
	spoke  *spoke.Spoke
	portal fabric.Portal
	ctx    context.Context // ends when it dies
	die    func()
}

func newNode(w *world, i int) *node {
	name := fmt.Sprint("spoke", i)
	return &node{w: w, i: i, name: name, clock: newClock(w.rng, w.start), disk: disk.NewMem(), started: make(chan struct{}),
		link: &wan{w: w, name: name, calls: map[string]int{}, turned: make(chan struct{})}}
}

// tickets keeps tickets for one process; it implements spoke.Tickets.
type tickets struct{ *process }

// Load implements spoke.Tickets.
func (t tickets) Load() (namespace.Ticket, error) {
	t.node.mu.Lock()
	defer t.node.mu.Unlock()
	return t.node.ticket, nil
}

// Save implements spoke.Tickets. What a dead process saves is on no disk.
func (t tickets) Save(ticket namespace.Ticket) error {
	t.node.mu.Lock()
	defer t.node.mu.Unlock()
	if t.ctx.Err() == nil {
		t.node.ticket = ticket
	}
	return nil
}

// begin starts a process on the disk as it is, and returns when it serves.
func (n *node) begin() error {
	ctx, die := context.WithCancel(n.w.ctx)
	p := &process{node: n, ctx: ctx, die: die}
	n.mu.Lock()
	root := n.disk
	n.mu.Unlock()
	sub := func(name string) disk.Dir {
		d, err := root.Dir(name)
		if err != nil {
			panic(err)
		}
		return d
	}
	j, err := journal.Open(journal.Config{Quota: 4 << 20, Segment: 256 << 10}, sub("journal"), n.name)
	if err != nil {
		return fmt.Errorf("%s: %w", n.name, err)
	}
	log := n.w.slog(n.name)
	p.spoke, err = spoke.New(ctx, n.w.config, spoke.Deps{
		Connector: &conn{l: n.link, node: n, life: ctx}, Tickets: tickets{p}, Journal: j,
		OpenCache: func(h *chunk.Hasher, blobs storage.Blobs) (*cache.Store, error) {
			return cache.Open(cache.Config{Capacity: 4 << 20}, cache.Deps{Disk: sub("cache"), Blobs: blobs, Verify: h.Verify, Slog: log})
		},
		Boot: n.clock.Boot, Wall: n.clock.Wall, Slog: log,
	})
	if err != nil {
		return fmt.Errorf("%s: %w", n.name, err)
	}
	site := spoke.NewSite()
	site.Set("main", p.spoke, "/", fabric.Policy{DurableAtSpoke: n.w.writeBack == durableAtSpoke})
	if p.portal, err = site.Portal("main"); err != nil {
		return fmt.Errorf("%s: %w", n.name, err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.process = p
	close(n.started)
	n.w.chance.happened(n.name, "serves")
	return nil
}

// running waits for a process that serves; nil if ctx ends first.
func (n *node) running(ctx context.Context) *process {
	for {
		n.mu.Lock()
		p, started := n.process, n.started
		n.mu.Unlock()
		if p != nil {
			return p
		}
		select {
		case <-started:
		case <-ctx.Done():
			return nil
		}
	}
}

// crash ends the process as kill -9 does, or a power cut that keeps a part of what was not synced.
func (n *node) crash(r *rand.Rand, power bool) {
	keep := 100
	if power {
		keep = r.IntN(100)
	}
	n.w.chance.happened(n.name, "crash", keep)
	n.mu.Lock()
	p := n.process
	p.die()
	n.disk = n.disk.Crash(r, keep)
	n.process, n.started = nil, make(chan struct{})
	n.crashes++
	n.mu.Unlock()
	n.w.bg.Go(func() { _ = p.spoke.Close(p.ctx) }) // what is left of it in our memory
}

// halt ends what still runs.
func (n *node) halt() {
	n.mu.Lock()
	p := n.process
	n.process = nil
	n.mu.Unlock()
	if p != nil {
		p.die()
		n.w.bg.Go(func() { _ = p.spoke.Close(p.ctx) })
	}
}

// trouble crashes the node until the faults end, and starts it again.
func (n *node) trouble(r *rand.Rand) {
	for pause(n.w.ctx, between(r, 5*time.Second, 40*time.Second)) && n.w.faulty() {
		if n.running(n.w.ctx) == nil {
			return
		}
		n.crash(r, n.w.faults.power && r.IntN(2) == 0)
		pause(n.w.ctx, between(r, 100*time.Millisecond, 5*time.Second))
		n.restart(r)
	}
}

// restart starts the process until it serves, as a node does: it may give up while the hub or its
// bucket cannot be had, or if its session is lost before it serves.
func (n *node) restart(r *rand.Rand) {
	for n.w.ctx.Err() == nil {
		err := n.begin()
		if err == nil {
			return
		}
		if fabric.CodeOf(err) != fabric.Unavailable && n.w.ctx.Err() == nil {
			n.w.fail("a node does not start again on its disk: %v", err)
			return
		}
		pause(n.w.ctx, between(r, time.Second, 2*time.Second))
	}
}

// cuts cuts the link and heals it until the faults end.
func (n *node) cuts(r *rand.Rand) {
	for pause(n.w.ctx, between(r, time.Second, 25*time.Second)) && n.w.faulty() {
		out := r.IntN(3) != 0
		back := !out || r.IntN(2) == 0
		times, long := 1, between(r, 100*time.Millisecond, 25*time.Second)
		if n.w.faults.flaps && r.IntN(2) == 0 {
			times, long = 1+r.IntN(15), time.Second
		}
		for range times {
			n.w.chance.happened(n.name, "cut", out, back)
			n.link.cut(out, back)
			if pause(n.w.ctx, long) && long > rights.DefaultLease {
				n.servesNothing()
			}
			n.link.cut(false, false)
			pause(n.w.ctx, between(r, long/2, long))
		}
	}
}

// servesNothing checks a node that has been cut off for longer than a lease (A7). Its clients would seldom
// notice: by then they all wait for the hub.
func (n *node) servesNothing() {
	now, cancel := context.WithCancel(n.w.ctx)
	cancel()
	p := n.running(now)
	if p == nil {
		return
	}
	for _, f := range n.w.files {
		if _, err := p.portal.As(fabric.Root()).Stat(now, f.ino); err == nil {
			n.w.fail("%s answers for inode %#x after its lease has lapsed", n.name, uint64(f.ino))
		}
	}
}

// clocks makes the clock jump until the faults end.
func (n *node) clocks(r *rand.Rand) {
	for pause(n.w.ctx, between(r, 5*time.Second, 30*time.Second)) && n.w.faulty() {
		if r.IntN(2) == 0 {
			n.clock.skip(between(r, time.Millisecond, 20*time.Second))
		} else {
			n.clock.set(between(r, -time.Hour, time.Hour))
		}
	}
}
