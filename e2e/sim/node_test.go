package sim

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/spoke/spokenode"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/storage/disk"
)

// node is one spoke node: a machine with a disk, a clock and a link, on which processes come and go.
type node struct {
	w     *world
	i     int
	name  string
	link  *wan
	clock *clock

	diskFull disk.Full
	keeper   keeper
	// atStep, if set, is called at each step of a live process.
	ticket atomic.Pointer[namespace.Ticket] // of its newest session
	atStep atomic.Pointer[func(step)]

	mu      sync.Mutex // guards what follows
	disk    *disk.Mem
	process *process      // nil unless one serves
	latest  *process      // which may still be starting; nil after a crash
	started chan struct{} // closed when a process serves, replaced when it ends
	crashes int
}

// process is one run of the spoke.
type process struct {
	node   *node
	server *spokenode.Node
	spoke  *spoke.Spoke
	portal fabric.Portal
	ctx    context.Context // ends when it dies
	die    func()
}

func newNode(w *world, i int) *node {
	name := fmt.Sprint("spoke", i)
	if err := w.hubs.admin().SetGrant(w.ctx, admin.Grant{Spoke: name, Grant: system.Grant{Namespace: w.hubs.info.Name}}); err != nil {
		w.fail("grant %s: %v", name, err)
	}
	return &node{w: w, i: i, name: name, clock: newClock(w.rng, w.start), disk: disk.NewMem(), started: make(chan struct{}),
		link: &wan{w: w, name: name, calls: map[string]int{}, turned: make(chan struct{})}}
}

// begin starts a process on the disk as it is, and returns when it serves.
func (n *node) begin() error {
	ctx, die := context.WithCancel(n.w.ctx)
	p := &process{node: n, ctx: ctx, die: die}
	n.mu.Lock()
	n.latest = p
	machine := n.w.host(n.name, n.clock, disk.Faulty(n.disk, p.planDisk), n.crashes)
	n.mu.Unlock()
	tune := func(s *spoke.Config, j *journal.Config) {
		*s, j.Segment = n.w.config, 256<<10
	}
	cfg := config.Spoke{Cache: config.Size{Bytes: 4 << 20}, Journal: config.Size{Bytes: 4 << 20}}
	if n.w.deltas != nil {
		cfg.Cache.Bytes, cfg.Journal.Bytes = 32<<20, 32<<20
	}
	connector := func(string) spoke.Connector { return &conn{l: n.link, node: n, life: ctx} }
	var err error
	if p.server, err = spokenode.Open(cfg, connector, spokenode.Deps{Host: machine, Tune: tune, FailKeptOpens: p.failKeptOpens}); err != nil {
		die()
		return fmt.Errorf("%s: %w", n.name, err)
	}
	if err := p.serve(); err != nil {
		die()
		p.server.Close(ctx)
		return fmt.Errorf("%s: %w", n.name, err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.latest != p { // it has crashed at its last step
		n.w.bg.Go(func() { _ = p.server.Close(ctx) })
		return fabric.Unavailable
	}
	n.process = p
	close(n.started)
	n.w.chance.happened(n.name, "serves")
	return nil
}

// refresh makes the running process ask the hub again what to serve.
func (n *node) refresh(ctx context.Context) error {
	text, err := call(ctx, n.link, "site", 0, func(ctx context.Context, e wire.Deps) ([]byte, error) { return e.Site(ctx, n.peer()) })
	var site system.Site
	if err := cmp.Or(err, json.Unmarshal(text, &site)); err != nil {
		return err
	}
	return n.running(ctx).server.Serve(ctx, site)
}

func (n *node) peer() identity.Peer { return identity.Peer{Spoke: n.name, Node: "1"} }

// serve asks the hub what to serve, until it gets an answer, and serves it.
func (p *process) serve() error {
	n := p.node
	var site system.Site
	for {
		text, err := call(p.ctx, n.link, "site", 0, func(ctx context.Context, e wire.Deps) ([]byte, error) { return e.Site(ctx, n.peer()) })
		if fabric.CodeOf(err) == fabric.Unavailable {
			continue
		}
		if err = cmp.Or(err, json.Unmarshal(text, &site)); err == nil {
			err = p.server.Serve(p.ctx, site)
		}
		if err == nil {
			p.spoke = p.server.Namespaces()[n.w.hubs.info.Name]
			p.portal, err = p.server.Site.Portal("main")
		}
		return err
	}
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
	defer n.mu.Unlock()
	n.latest.die()
	n.latest = nil
	n.disk = n.disk.Crash(r, keep)
	n.crashes++
	if p := n.process; p != nil { // otherwise begin cleans up
		n.process, n.started = nil, make(chan struct{})
		n.w.bg.Go(func() { _ = p.server.Close(p.ctx) }) // what is left of it in our memory
	}
}

// halt ends what still runs.
func (n *node) halt() {
	n.mu.Lock()
	p := n.process
	n.process = nil
	n.mu.Unlock()
	if p != nil {
		p.die()
		n.w.bg.Go(func() { _ = p.server.Close(p.ctx) })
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

// servesNothing checks a node that has been partitioned for longer than a lease. Its clients would seldom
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
