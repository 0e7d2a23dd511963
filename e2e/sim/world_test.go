package sim

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"reflect"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke"
)

const (
	// faultyFor is the first phase: everything may fail, and nothing may be wrong.
	faultyFor = 60 * time.Second
	// healedFor is the second: nothing fails, and every operation ends within it.
	healedFor = 60 * time.Second
	// quietFor is the end of the second phase, in which clients begin nothing new.
	quietFor = 45 * time.Second
)

// world is one seed: hubs, spokes, clients, and what all of them saw.
type world struct {
	t      *testing.T
	seed   uint64
	rng    *rand.Rand // for setting up, on one goroutine
	faults faults
	config spoke.Config
	chance *chance
	start  time.Time
	ctx    context.Context
	bg     sync.WaitGroup // ends after ctx
	hubs   *hubs
	nodes  []*node
	history
	files []file
	dirs  [2]fabric.Ino
	log   appended

	ledger *ledger // nil in a seed without locks

	deltas *deltaFaults // nil in a seed without deltas

	writeBack  writeBack
	complaints complaints
	lasting    bool // the seed has one of lastingFaults

	mu     sync.Mutex // guards what follows
	wrong  []string
	healed bool
}

// outcome is what a seed came to.
type outcome struct {
	seed   uint64
	hash   uint64
	steps  int // things that happened at edges
	ops    int // operations of clients
	open   int // of them without an outcome
	locked int // records that were promised under a lock
	wrong  []string
	faults faults
}

func (w *world) fail(format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.wrong = append(w.wrong, fmt.Sprintf("at %v: ", time.Since(w.start))+fmt.Sprintf(format, args...))
}

func (w *world) faulty() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.healed
}

// cutSince says whether a link was dead at any time from t on. The last cut outlasts the first phase, and a request may wait for that site.
func (w *world) cutSince(t time.Time) bool {
	return slices.ContainsFunc(w.nodes, func(n *node) bool {
		n.link.mu.Lock()
		defer n.link.mu.Unlock()
		return n.link.out || n.link.back || n.link.mended.After(t)
	})
}

// slog is silent unless SPOKEFS_TRACE is set.
func (w *world) slog(name string) *slog.Logger {
	if os.Getenv("SPOKEFS_TRACE") == "" {
		return quiet
	}
	return slog.New(slog.NewTextHandler(w.t.Output(), &slog.HandlerOptions{Level: slog.LevelDebug})).With("node", name)
}

// run runs a seed in a bubble, then judges what the clients saw.
func run(t *testing.T, seed uint64) outcome {
	// One thread, and no collector that makes it do something else: what wakes at one instant runs in one order
	// then, unless the machine is so busy that a goroutine loses its turn.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(1 << 30))
	runtime.GC()
	w := &world{t: t, seed: seed, rng: rand.New(rand.NewPCG(seed, 11)), chance: newChance(seed), writeBack: writeBack(seed % uint64(writeBacks)),
		config: spoke.Config{Page: 8, Idle: 2 * time.Second, Shared: time.Second}}
	if seed%5 == 3 { // files are then uploaded in several batches, and flushes follow their writers
		w.config.UploadBatch, w.config.UploadWindow = 4<<10, 64<<10
	}
	if os.Getenv("SPOKEFS_TRACE") != "" {
		w.chance.trace = func(line string) { t.Log(line) }
	}
	now := map[int]loss{}
	synctest.Test(t, func(*testing.T) {
		w.start = time.Now()
		w.chance.start = w.start
		ctx, stop := context.WithCancel(context.Background())
		w.ctx = ctx
		w.healed = true // until the hub has started
		w.faults = drawFaults(w.rng)
		w.faults.kernels = seed%10 == 6
		w.faults.hubClocks = seed%10 == 3 && !slices.Contains(kept, seed)
		w.hubs = newHubs(w)
		for _, h := range w.hubs.nodes {
			h.begin()
		}
		w.mu.Lock()
		w.healed = false
		w.mu.Unlock()
		watchdog := time.AfterFunc(faultyFor+healedFor+5*time.Minute, func() {
			panic(fmt.Sprintf("seed %d does not end: %v %v", seed, w.wrong, w.stuck()))
		})
		w.live(now)
		for _, n := range w.nodes {
			n.halt()
		}
		stop()
		w.bg.Wait()
		w.hubs.group.Settle() // the garbage collector may have been at work
		watchdog.Stop()
	})
	o := outcome{seed: seed, hash: w.chance.hash, steps: w.chance.count, ops: len(w.events), faults: w.faults}
	w.same()
	wrong := w.check(now)
	for _, e := range w.events {
		if e.open {
			o.open++
		}
	}
	if w.ledger != nil {
		o.locked = len(w.ledger.promised)
	}
	o.wrong = append(w.wrong, wrong...)
	return o
}

// live is the two phases.
func (w *world) live(now map[int]loss) {
	for i := range 2 + w.rng.IntN(3) {
		n := newNode(w, i)
		w.nodes = append(w.nodes, n)
		if err := n.begin(); err != nil {
			w.fail("start: %v", err)
			return
		}
	}
	if err := w.furnish(); err != nil {
		w.fail("furnish: %v", err)
		return
	}
	if hasLocks(w.seed) {
		if err := w.furnishLedger(); err != nil {
			w.fail("furnish the ledger: %v", err)
			return
		}
	}
	source := func(user string, i int) *rand.Rand { return w.chance.of("trouble", user, i) }
	var trouble, clients sync.WaitGroup
	for i, n := range w.nodes {
		if w.faults.cuts || w.faults.flaps {
			trouble.Go(func() { n.cuts(source("cuts", i)) })
		}
		if w.faults.crashes {
			trouble.Go(func() { n.trouble(source("crashes", i)) })
		}
		if w.faults.clocks {
			trouble.Go(func() { n.clocks(source("clocks", i)) })
		}
	}
	for _, h := range w.hubs.nodes {
		if w.faults.hubClocks {
			trouble.Go(func() { w.jumpWall(h.clock, source("hub clocks", h.i)) })
		}
	}
	if w.faults.leaders {
		trouble.Go(func() { w.hubs.trouble(source("leaders", 0)) })
	}
	if w.faults.bucket {
		trouble.Go(func() { w.hubs.bucket.trouble(source("bucket", 0)) })
	}
	quiet := w.start.Add(faultyFor + healedFor - quietFor)
	w.startClients(&clients, quiet)
	w.bg.Go(func() { w.watchFindings(w.ctx, passingCauses) })
	if w.ledger != nil {
		for _, n := range w.nodes {
			clients.Go(func() { w.keepLedger(n, quiet) })
		}
	}
	pause(w.ctx, time.Until(w.start.Add(faultyFor)))
	w.mu.Lock()
	w.healed = true
	w.mu.Unlock()
	ended := make(chan struct{})
	w.bg.Go(func() { trouble.Wait(); clients.Wait(); close(ended) })
	select {
	case <-ended:
	case <-time.After(healedFor + 30*time.Second): // the last trouble may take that long to end
		w.fail("an operation has not ended %v after all was healed: %v", healedFor, w.stuck())
		return
	}
	w.end(now)
}

// startClients starts two clients at each node, which begin nothing new from quiet on.
func (w *world) startClients(clients *sync.WaitGroup, quiet time.Time) {
	for i := range 2 * len(w.nodes) {
		c := newClient(w, i)
		clients.Go(func() {
			for time.Now().Before(quiet) && pause(w.ctx, c.think()) {
				c.act()
			}
		})
	}
}

// end reads everything at every node, stops the nodes, and looks at what the hubs have.
func (w *world) end(now map[int]loss) {
	for i, n := range w.nodes {
		if err := w.last(newClient(w, 100+i), n); err != nil {
			w.fail("%s at the end: %v", n.name, err)
		}
	}
	for i, n := range w.nodes {
		now[i] = n.loss()
		n.mu.Lock()
		p := n.process
		n.process = nil
		n.mu.Unlock()
		if err := p.server.Close(w.ctx); err != nil {
			w.fail("%s does not stop cleanly: %v", n.name, err)
		}
	}
	w.hubs.group.Settle()
	w.checkTime()
	w.chance.happened("end", digest(dump(&w.hubs.nodes[0].state.kv)))
}

// same checks that the replicas are equal and pass fsck.
func (w *world) same() {
	first := dump(&w.hubs.nodes[0].state.kv)
	for _, h := range w.hubs.nodes[1:] {
		if !reflect.DeepEqual(first, dump(&h.state.kv)) {
			w.wrong = append(w.wrong, fmt.Sprintf("the replicas of hub 0 and %d differ", h.i))
		}
	}
	for d := range namespace.DirtyMarks(&w.hubs.nodes[0].state.kv) {
		w.wrong = append(w.wrong, fmt.Sprintf("a dirty mark is left: %+v", d))
	}
	for _, p := range namespace.Check(&w.hubs.nodes[0].state.kv) {
		w.wrong = append(w.wrong, fmt.Sprintf("fsck: inode %#x: %s", uint64(p.Ino), p.What))
	}
}

func dump(v kv.View) (out []string) {
	for k, p := range v.Scan(nil, nil) {
		out = append(out, fmt.Sprintf("%x=%x", k, p))
	}
	return out
}

// loss is what a node's clients can tell of lost data.
func (n *node) loss() loss {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := loss{crashes: n.crashes}
	if n.process != nil {
		l.verifier = n.process.portal.Verifier()
	}
	return l
}

// stuck lists the operations under way.
func (w *world) stuck() (out []string) {
	for _, h := range w.hubs.nodes {
		node, _ := h.process()
		if e, err := node.Engine(w.hubs.info.Name); err == nil && e.Status().Rights.Leading {
			out = append(out, fmt.Sprintf("hub%d: %+v;", h.i, e.Status().Rights))
		}
	}
	w.history.mu.Lock()
	defer w.history.mu.Unlock()
	for _, e := range w.events {
		if e.end == 0 {
			out = append(out, fmt.Sprintf("client %d at spoke%d: %s of %s since %v", e.client, e.node, verbs[e.in.verb], e.key, e.start))
		}
	}
	return out
}
