package sim

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/hub/consensus/model"
	"github.com/spokefs/spokefs/fabric/hub/hubnode"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/mem"
)

// essence names a command by what it does: not by what goroutines that run at one instant may get in
// either order, its slot and the keys of packs.
func essence(p []byte) string {
	c, err := namespace.DecodeCommand(p)
	if err != nil {
		return ""
	}
	c.From.Slot, c.From.Seq, c.Wall = 0, 0, 0
	for _, op := range c.Ops {
		switch op := op.(type) {
		case *namespace.PackBegin:
			op.Key = ""
		case *namespace.PackEnd:
			op.Key = ""
		case *namespace.Replace:
			op.Holders = nil
		case *namespace.Rename:
			op.Holders = nil
		case *namespace.Remove:
			op.Holders = nil
		}
	}
	return fmt.Sprintf("%T %x", c.Ops[0], digest(namespace.AppendCommand(nil, &c)))
}

// hubs is the group of hub nodes, with their log and their bucket.
type hubs struct {
	w      *world
	group  *model.Group
	nodes  []*hubNode
	bucket *bucket
	info   namespace.Info

	// The system group never fails: all nodes share one replica, and its log commits at once.
	system    *replica
	systemLog hub.Log

	leaderless atomic.Bool // the nodes know that the last leader has stepped down
}

func hubName(i int) string { return fmt.Sprint("hub", i) }

// hubNode is one hub node: a replica that lasts, and processes that come and go.
type hubNode struct {
	w     *world
	i     int
	state *replica
	clock *clock
	disk  *disk.Mem

	mu      sync.Mutex // guards what follows
	running *hubnode.Hub
	life    context.Context // ends with the process
	stop    func()
	runs    int
}

func newHubs(w *world) *hubs {
	h := &hubs{w: w, bucket: &bucket{w: w}}
	p := chunk.Default()
	h.info = namespace.Info{ID: 1, Name: "sim", History: 1, DigestKey: [32]byte{1}, HandleKey: [32]byte{2},
		Chunking: namespace.Chunking{Algorithm: p.Algorithm, Min: p.Min, Mean: p.Mean, Max: p.Max}}
	h.group = model.NewGroup(model.GroupConfig{Seed: w.seed,
		Commit: func(entry []byte) time.Duration { return w.disk(w.chance.of("commit", essence(entry))) },
		Lag: func(node int, entry []byte) time.Duration {
			return w.disk(w.chance.of("lag", node, essence(entry)))
		},
		Forget: func(entry []byte) bool {
			return w.faulty() && w.chance.of("forget", essence(entry)).Float64() < w.faults.forget
		},
	}, func(node int) model.Apply {
		n := &hubNode{w: w, i: node, state: &replica{machine: applyNamespace}, disk: disk.NewMem(), clock: newClock(w.rng, w.start)}
		h.nodes = append(h.nodes, n)
		if err := disk.WriteFile(n.disk, "cluster", []byte("sim")); err != nil { // as joining leaves it
			panic(err)
		}
		n.state.apply(0, namespace.AppendCommand(nil, &namespace.Command{Wall: 1, Ops: []namespace.Op{&namespace.Init{Info: h.info, Mode: 0o777}}}))
		return n.state.apply
	})
	h.system = &replica{machine: system.Apply}
	h.systemLog = model.NewGroup(model.GroupConfig{Nodes: 1}, func(int) model.Apply { return h.system.apply }).Node(0)
	h.system.apply(0, system.Command{CreateNamespace: &system.Namespace{Info: h.info}}.Encode())
	h.system.apply(0, system.Command{Raise: fabric.Spoken().Max}.Encode())
	portal := system.Portal{Name: "main", Namespace: h.info.Name, Path: "/", DurableAtSpoke: w.writeBack == durableAtSpoke}
	h.system.apply(0, system.Command{SetPortal: &portal}.Encode())
	return h
}

// admin returns the admin operations of the first node.
func (h *hubs) admin() hubnode.Admin {
	node, _ := h.nodes[0].process()
	return node.Admin(func(context.Context) error { return nil })
}

// leader returns the node that was elected last, or -1.
func (h *hubs) leader() int {
	if h.leaderless.Load() {
		return -1
	}
	return slices.IndexFunc(h.nodes, func(n *hubNode) bool {
		term, _, _ := h.group.Node(n.i).Leading()
		return term == h.term()
	})
}

// term is the newest that any node has been elected for.
func (h *hubs) term() (newest fabric.Term) {
	for i := range h.nodes {
		term, _, _ := h.group.Node(i).Leading()
		newest = max(newest, term)
	}
	return newest
}

// disk is the time a hub's disk takes for an entry.
func (w *world) disk(r *rand.Rand) time.Duration {
	if w.faulty() && w.faults.leaders && r.IntN(20) == 0 {
		return between(r, 10*time.Millisecond, time.Second)
	}
	return between(r, 200*time.Microsecond, 10*time.Millisecond)
}

// process returns the hub node that runs here, until life ends.
func (n *hubNode) process() (h *hubnode.Hub, life context.Context) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.running, n.life
}

// begin starts a process of this node, and returns when it serves. A start fails while the bucket does.
func (n *hubNode) begin() {
	for {
		err := n.start()
		if err == nil || n.w.ctx.Err() != nil {
			return
		}
		if !errors.Is(err, storage.ErrUnavailable) {
			panic(fmt.Sprintf("seed %d: %s does not start: %v", n.w.seed, hubName(n.i), err))
		}
		pause(n.w.ctx, between(n.w.chance.of("hub start", n.i), 100*time.Millisecond, time.Second))
	}
}

func (n *hubNode) start() error {
	w, name := n.w, hubName(n.i)
	n.runs++
	cfg := &config.Hub{Name: name, Data: "/", Listen: name + ":7070", Cluster: name + ":7071"}
	h, err := hubnode.Open(w.ctx, *cfg.WithDefaults(), hubnode.Deps{
		Host: w.host(name, n.clock, n.disk, n.runs),
		OpenGroup: func(group string) (hubnode.Log, hubnode.State, error) {
			if group == "system" {
				return fixedGroup{w.hubs.systemLog, func() int { return 0 }}, w.hubs.system, nil
			}
			return fixedGroup{w.hubs.group.Node(n.i), w.hubs.leader}, n.state, nil
		},
		OpenScratch: func() hubnode.Scratch { return &scratch{} },
	})
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(w.ctx)
	w.bg.Go(func() {
		select {
		case <-ctx.Done():
		case err := <-h.Failed():
			w.fail("%s has stopped: %v", name, err)
		}
		h.Close()
	})
	h.Reconcile()
	for _, err := h.Engine(w.hubs.info.Name); err != nil && pause(ctx, 7*time.Millisecond); {
		_, err = h.Engine(w.hubs.info.Name)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.running, n.life, n.stop = h, ctx, stop
	return nil
}

// end ends the process, as kill -9 does for those who see it.
func (n *hubNode) end() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.stop()
}

// trouble changes leaders in all the ways there are until the faults end.
func (h *hubs) trouble(r *rand.Rand) {
	leader := 0
	for pause(h.w.ctx, between(r, 2*time.Second, 25*time.Second)) && h.w.faulty() {
		next := (leader + 1 + r.IntN(2)) % 3
		h.w.chance.happened("leader", leader, next)
		switch r.IntN(3) {
		case 0: // moved
			h.group.Elect(next)
		case 1: // cut off from the others, not from the spokes, and believes for a while
			h.group.Cut(leader, true)
			pause(h.w.ctx, between(r, 300*time.Millisecond, 3*time.Second))
			h.group.Elect(next)
			pause(h.w.ctx, between(r, time.Millisecond, 3*time.Second))
			if r.IntN(2) == 0 {
				h.group.StepDown(leader)
				pause(h.w.ctx, between(r, time.Second, 10*time.Second))
			}
			h.group.Cut(leader, false)
		case 2: // its process ends
			n := h.nodes[leader]
			n.end()
			h.group.Cut(leader, true)
			h.group.StepDown(leader)
			pause(h.w.ctx, between(r, 300*time.Millisecond, 3*time.Second))
			h.group.Elect(next)
			pause(h.w.ctx, between(r, time.Millisecond, 5*time.Second))
			h.group.Cut(leader, false)
			if h.w.ctx.Err() == nil {
				n.begin()
			}
		}
		leader = next
	}
}

// bucket is a bucket in memory with the manners of a real one.
type bucket struct {
	w *world
	mem.Bucket
	lasting atomic.Pointer[bucketFault]

	mu     sync.Mutex // guards what follows
	down   bool
	full   atomic.Bool
	turned time.Time // when down was last set
}

var errBusy = fmt.Errorf("503 SlowDown: %w", storage.ErrUnavailable)

// trouble makes the bucket refuse all for a while, now and then.
func (b *bucket) trouble(r *rand.Rand) {
	for pause(b.w.ctx, between(r, time.Second, 20*time.Second)) && b.w.faulty() {
		b.set(true)
		pause(b.w.ctx, between(r, 100*time.Millisecond, 12*time.Second))
		b.set(false)
	}
}

func (b *bucket) set(down bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.down, b.turned = down, time.Now()
}

// downSince says whether it was down at any time from t on: a read may have waited for it.
func (b *bucket) downSince(t time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.down || b.turned.After(t)
}

// request is one request; err is what it answers before it does anything, after whatever it did.
func (b *bucket) request(ctx context.Context, r *rand.Rand) (before, after error) {
	d := between(r, time.Millisecond, 30*time.Millisecond)
	bad := b.w.faulty() && b.w.faults.bucket
	if bad && r.IntN(10) == 0 {
		d = between(r, 100*time.Millisecond, 5*time.Second)
	}
	if !pause(ctx, d) {
		return ctx.Err(), nil
	}
	b.mu.Lock()
	down := b.down
	b.mu.Unlock()
	switch x := r.IntN(20); {
	case down || bad && x == 0:
		return errBusy, nil
	case bad && x == 1:
		return nil, fmt.Errorf("500 InternalError: %w", storage.ErrUnavailable)
	}
	return nil, nil
}

// Put implements storage.Bucket.
func (b *bucket) Put(ctx context.Context, key string, body []byte) error {
	before, after := b.request(ctx, b.w.chance.of("bucket put", len(body)))
	if before != nil {
		return before
	}
	if err := b.lasting.Load().answer(ctx, true); err != nil {
		return err
	}
	if b.full.Load() {
		return storage.ErrNoSpace
	}
	return errors.Join(b.Bucket.Put(ctx, key, body), after)
}

// Get implements storage.Bucket.
func (b *bucket) Get(ctx context.Context, key string, off int64, p []byte) error {
	before, after := b.request(ctx, b.w.chance.of("bucket get", off, len(p)))
	if before != nil {
		return before
	}
	if err := b.lasting.Load().answer(ctx, false); err != nil {
		return err
	}
	return errors.Join(b.Bucket.Get(ctx, key, off, p), after)
}

// List implements storage.Bucket.
func (b *bucket) List(ctx context.Context, prefix, after string) iter.Seq2[storage.Object, error] {
	return b.Bucket.List(ctx, prefix, after)
}

// quiet is where logs go that nobody reads.
var quiet = slog.New(slog.DiscardHandler)

// code is an error's code for the trace.
func code(err error) fabric.Code { return fabric.CodeOf(err) }
