package sim

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/consensus/model"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/mem"
	"github.com/spokefs/spokefs/storage/pack"
)

// replica is the committed state at one hub node.
type replica struct {
	mu sync.Mutex // guards what follows
	kv kv.Mem
	// view shares its memory with kv, which is copied before a change if view has readers.
	view    *kv.Mem
	readers int
}

func (s *replica) apply(index uint64, cmd []byte) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.readers > 0 {
		s.kv = *s.kv.Clone()
	}
	s.view, s.readers = nil, 0
	c, err := namespace.DecodeCommand(cmd)
	if err != nil {
		return namespace.AppendResult(nil, &namespace.Result{Verdict: namespace.Refused})
	}
	res := namespace.Apply(&s.kv, index, c)
	return namespace.AppendResult(nil, &res)
}

// View implements hub.State.
func (s *replica) View() (kv.View, func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.view == nil {
		s.view = new(s.kv)
	}
	v := s.view
	s.readers++
	return v, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.view == v {
			s.readers--
		}
	}
}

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
}

// hubNode is one hub node: a replica that lasts, and processes that come and go.
type hubNode struct {
	w     *world
	i     int
	state *replica
	clock *clock

	mu      sync.Mutex // guards what follows
	running *hub.Namespace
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
		n := &hubNode{w: w, i: node, state: &replica{}, clock: newClock(w.rng, w.start)}
		h.nodes = append(h.nodes, n)
		n.state.apply(0, namespace.AppendCommand(nil, &namespace.Command{Wall: 1, Ops: []namespace.Op{&namespace.Init{Info: h.info, Mode: 0o777}}}))
		return n.state.apply
	})
	return h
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

// process is the engine that runs here, until life ends.
func (n *hubNode) process() (e *hub.Namespace, life context.Context) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.running, n.life
}

// begin starts a process of this node.
func (n *hubNode) begin() {
	w, log := n.w, n.w.hubs.group.Node(n.i)
	ctx, stop := context.WithCancel(w.ctx)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.runs++
	packs := pack.New(pack.Config{Namespace: "sim", Incarnation: fmt.Sprintf("h%d-%d", n.i, n.runs)}, pack.Deps{
		Bucket: w.hubs.bucket, Index: hub.NewIndex(log, n.state, n.clock.Wall), Hasher: chunk.New(w.hubs.info.DigestKey),
		Wall: n.clock.Wall, Rand: newStream(w.seed, byte(10+n.i))})
	n.running = hub.New(hub.Config{}, hub.Deps{Log: log, State: n.state, Packs: packs, Rand: newStream(w.seed^uint64(n.runs)<<32, byte(20+n.i)),
		Boot: n.clock.Boot, Wall: n.clock.Wall, Slog: w.slog(fmt.Sprint("hub", n.i))})
	e := n.running
	var done sync.WaitGroup
	done.Go(func() { _ = packs.Run(ctx) })
	done.Go(func() { _ = e.Run(ctx) })
	w.bg.Go(done.Wait)
	n.life, n.stop = ctx, stop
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
	mu     sync.Mutex // guards what follows
	down   bool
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
	return errors.Join(b.Bucket.Put(ctx, key, body), after)
}

// Get implements storage.Bucket.
func (b *bucket) Get(ctx context.Context, key string, off int64, p []byte) error {
	before, after := b.request(ctx, b.w.chance.of("bucket get", off, len(p)))
	if before != nil {
		return before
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
