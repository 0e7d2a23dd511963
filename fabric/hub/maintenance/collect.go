package maintenance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/collect"
	"github.com/spokefs/spokefs/fabric/hub/internal/group"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
)

// Config configures a Collector.
type Config struct {
	// Every is the time from the end of one collection to the next. Default 24 h.
	Every time.Duration
	// Orphan is the grace period in which unreferenced content can still be read and restored. Default 24 h, which
	// covers the longest read of an old version and gives an operator a day to notice.
	Orphan time.Duration
	// Thin is the live share below which a pack is compacted. Default 0.5.
	Thin float64
	// Look is the time between checks for due work. Default 1 min.
	Look time.Duration
	// Batch is how many manifest nodes are read at once, and how many blobs or packs one command names. Default 1024,
	// which is applied in a few ms and so delays no writer for longer.
	Batch int
	// ScrubEvery is the time in which every pack is read and verified. Default 30 days.
	ScrubEvery time.Duration
	// ScrubBytes is how much scrub reads at each Look. Default 1 GiB: 17 MB/s, 44 TB in 30 days.
	ScrubBytes int64
	// Rounds is how often a collection marks again because garbage was referenced meanwhile. After that it leaves the
	// work to the next collection. Default 8.
	Rounds int
	// DrainAfter is how long inline data must be unchanged before it moves into a pack, and the time between searches
	// for it. Default 1 h, because data that is soon changed or read elsewhere is cheaper inline.
	DrainAfter time.Duration
	// DrainLeast is the smallest inline data that is moved, in bytes. Default 256; below that, a root and two index
	// records would save little.
	DrainLeast int
	// MaxListed limits the files to drain, and the blobs to heal, that are kept in memory. Default 2^20.
	MaxListed int
}

// WithDefaults fills in the zero fields.
func (c Config) WithDefaults() Config {
	for _, d := range []struct {
		p *time.Duration
		v time.Duration
	}{{&c.Every, 24 * time.Hour}, {&c.Orphan, 24 * time.Hour}, {&c.Look, time.Minute}, {&c.ScrubEvery, 30 * 24 * time.Hour}} {
		if *d.p == 0 {
			*d.p = d.v
		}
	}
	if c.Thin == 0 {
		c.Thin = 0.5
	}
	if c.Batch == 0 {
		c.Batch = 1024
	}
	if c.ScrubBytes == 0 {
		c.ScrubBytes = 1 << 30
	}
	c.DrainAfter = cmp.Or(c.DrainAfter, time.Hour)
	c.DrainLeast = cmp.Or(c.DrainLeast, 256)
	c.MaxListed = cmp.Or(c.MaxListed, 1<<20)
	if c.Rounds == 0 {
		c.Rounds = 8
	}
	return c
}

// Deps are the dependencies of a Collector.
type Deps struct {
	Log    group.Log
	State  group.State
	Packs  group.Packs
	Bucket storage.Bucket // with permission to delete
	Prefix string         // of the namespace's pack keys
	Hasher *chunk.Hasher
	Marks  kv.View // private scratch space on disk (state.Scratch)
	// Renewed returns the oldest of the live sessions' last renewals.
	Renewed func() fabric.Instant
	// Recover asks the spokes for blobs of bad packs (hub.Namespace.Recover).
	Recover func(ctx context.Context, refs []storage.Ref)
	Boot    func() fabric.Instant
	Wall    func() time.Time
	Slog    *slog.Logger
}

// Collector finds packs that nothing references, condemns them, and deletes them once nobody can need them. It runs at
// the leader, and no writer waits for it. Its work is safe at any node and any time, because namespace.Apply checks
// each step.
type Collector struct {
	cfg  Config
	deps Deps

	busy sync.Mutex // held for one task, such as a collection or a report
	// condemnedAt is when this collector last condemned something, or started. Every session must renew after it before
	// anything is deleted.
	condemnedAt fabric.Instant
	closed      bool
	scrub       scrubState
	healing     healState

	nextDrain fabric.Instant // used only by Run
}

// New returns a Collector, which does nothing until Run or another method is called.
func New(cfg Config, deps Deps) *Collector {
	return &Collector{cfg: cfg.WithDefaults(), deps: deps, condemnedAt: deps.Boot()}
}

// Run does all due maintenance while this node leads, until ctx ends.
func (c *Collector) Run(ctx context.Context) error {
	tick := time.NewTicker(c.cfg.Look)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
		if _, ours, _ := c.deps.Log.Leading(); !ours {
			c.busy.Lock()
			c.condemnedAt, c.scrub.begun, c.healing = c.deps.Boot(), false, healState{}
			c.scrub.lost.Store(0)
			c.busy.Unlock()
			continue
		}
		if err := c.runDue(ctx); err != nil && ctx.Err() == nil {
			c.deps.Slog.Warn("bucket maintenance failed; will retry", "err", err)
		}
	}
}

// runDue runs the tasks that are due. One that fails does not stop the others: a full bucket fails the drain, and needs
// the collection.
func (c *Collector) runDue(ctx context.Context) error {
	scrubErr := c.Scrub(ctx)
	_, healErr := c.Heal(ctx)
	return errors.Join(scrubErr, healErr, c.drainIfDue(ctx), c.collectIfDue(ctx))
}

func (c *Collector) drainIfDue(ctx context.Context) error {
	if c.deps.Boot() < c.nextDrain {
		return nil
	}
	more, err := c.Drain(ctx)
	if !more {
		c.nextDrain = c.deps.Boot().Add(c.cfg.DrainAfter)
	}
	return err
}

func (c *Collector) collectIfDue(ctx context.Context) error {
	if err := c.Reap(ctx); err != nil {
		return err
	}
	last := c.collection()
	if last.Stage == namespace.Sweeping && c.since(last.Since) < max(c.cfg.Every, c.cfg.Orphan) {
		return nil
	}
	if last.Gen == 0 && !c.hasPacks() {
		return nil
	}
	return c.Collect(ctx)
}

// hasPacks reports whether there is any pack for a first collection to look at.
func (c *Collector) hasPacks() (yes bool) {
	c.view(func(v kv.View) {
		for range namespace.Packs(v) {
			yes = true
			return
		}
	})
	return yes
}

// begin waits until no other task is in progress.
func (c *Collector) begin() (end func(), err error) {
	c.busy.Lock()
	if c.closed {
		c.busy.Unlock()
		return nil, &fabric.Error{Op: "collect", Code: fabric.Unavailable}
	}
	return c.busy.Unlock, nil
}

// Close waits for the task in progress and makes later ones return Unavailable. The Collector's dependencies can then
// be closed.
func (c *Collector) Close() {
	c.busy.Lock()
	defer c.busy.Unlock()
	c.closed = true
}

func (c *Collector) view(read func(v kv.View)) {
	v, done := c.deps.State.View()
	defer done()
	read(v)
}

func (c *Collector) collection() (collection namespace.Collection) {
	c.view(func(v kv.View) { collection = namespace.GetCollection(v) })
	return collection
}

func (c *Collector) now() fabric.Time { return fabric.Time(c.deps.Wall().UnixNano()) }

func (c *Collector) since(t fabric.Time) time.Duration { return time.Duration(c.now() - t) }

// propose logs an op. Precondition means that the collection is not, or no longer, at that stage.
func (c *Collector) propose(ctx context.Context, op namespace.Op) (namespace.OpResult, error) {
	res, err := group.Propose(ctx, c.deps.Log, c.deps.Wall(), op)
	if err != nil {
		return namespace.OpResult{}, err
	}
	if res[0].Code != fabric.OK {
		return res[0], &fabric.Error{Op: "collect", Code: res[0].Code}
	}
	return res[0], nil
}

// Collect marks the live blobs and condemns the packs without any. It returns Precondition while the last collection's
// garbage still waits to be deleted.
func (c *Collector) Collect(ctx context.Context) error {
	end, err := c.begin()
	if err != nil {
		return err
	}
	defer end()
	began, err := c.propose(ctx, &namespace.MarkBegin{})
	if err != nil {
		return err
	}
	gen := began.Epoch
	m := collect.NewMarker(c.deps.Marks)
	if err := c.markRoots(ctx, m, abortMarking); err != nil {
		return err
	}
	if err := c.markTouched(ctx, m); err != nil {
		return err
	}
	if err := c.logGarbage(ctx, m, gen); err != nil {
		return err
	}
	if err := c.sweep(ctx, m, gen); err != nil {
		return err
	}
	return c.condemn(ctx, m, gen)
}

// markRoots marks everything reachable from the roots in one view of the state.
func (c *Collector) markRoots(ctx context.Context, m *collect.Marker, unread func(error) error) error {
	v, done := c.deps.State.View()
	defer done()
	return c.markFrom(ctx, v, m, unread)
}

func (c *Collector) markFrom(ctx context.Context, v kv.View, m *collect.Marker, unread func(error) error) error {
	n := 0
	for r := range namespace.Roots(v) {
		m.Mark(r.Ref, r.Kind)
		if n++; n%c.cfg.Batch == 0 {
			if err := c.follow(ctx, m, unread); err != nil {
				return err
			}
		}
	}
	return c.follow(ctx, m, unread)
}

// markTouched marks everything reachable from blobs that were referenced again since the collection began.
func (c *Collector) markTouched(ctx context.Context, m *collect.Marker) error {
	v, done := c.deps.State.View()
	defer done()
	for r := range namespace.Touched(v) {
		m.Mark(r, storage.Node)
		if err := c.follow(ctx, m, abortMarking); err != nil {
			return err
		}
	}
	return nil
}

// abortMarking aborts marking at an unreadable manifest node, whose children would otherwise be taken for garbage.
func abortMarking(err error) error { return err }

// follow marks everything below the marked manifest nodes. unread decides whether an unreadable one is an error.
func (c *Collector) follow(ctx context.Context, m *collect.Marker, unread func(error) error) error {
	for {
		nodes := m.Next(c.cfg.Batch)
		if len(nodes) == 0 {
			return nil
		}
		for b, err := range c.deps.Packs.Fetch(ctx, storage.Scrub, nodes) {
			sum, err := c.summarize(b, err)
			if err != nil {
				if err := unread(fmt.Errorf("read manifest node %s: %w", b.Ref, err)); err != nil {
					return err
				}
				continue
			}
			m.Parts(b.Ref, sum.Level, sum.Children)
		}
	}
}

// logGarbage logs the unmarked manifest nodes as garbage.
func (c *Collector) logGarbage(ctx context.Context, m *collect.Marker, gen uint64) error {
	v, done := c.deps.State.View()
	defer done()
	return c.batches(func(yield func(namespace.Sum) bool) {
		for b, alive := range m.Index(v) {
			if !alive && b.Kind == storage.Node && !yield(b.Sum) {
				return
			}
		}
	}, func(s []namespace.Sum) error {
		_, err := c.propose(ctx, &namespace.Doom{Gen: gen, Nodes: s})
		return err
	})
}

// batches passes what all yields to f, in slices that fit into one command.
func (c *Collector) batches(all func(yield func(namespace.Sum) bool), f func(s []namespace.Sum) error) (err error) {
	var s []namespace.Sum
	all(func(x namespace.Sum) bool {
		if s = append(s, x); len(s) == c.cfg.Batch {
			err, s = f(s), nil
		}
		return err == nil
	})
	if err == nil && len(s) > 0 {
		err = f(s)
	}
	return err
}

// sweep makes the logged garbage final. A manifest node that was referenced again meanwhile is live, and so is
// everything below it, so those are taken off the list first.
func (c *Collector) sweep(ctx context.Context, m *collect.Marker, gen uint64) error {
	for range c.cfg.Rounds {
		_, err := c.propose(ctx, &namespace.Sweep{Gen: gen})
		if !errors.Is(err, fabric.Precondition) {
			return err
		}
		if last := c.collection(); last.Gen != gen || last.Stage != namespace.Marking {
			if last.Gen == gen {
				return nil // our proposal was applied twice
			}
			return err // another leader has begun a collection
		}
		if err := c.markTouched(ctx, m); err != nil {
			return err
		}
		if err := c.unlogLive(ctx, m, gen); err != nil {
			return err
		}
	}
	return &fabric.Error{Op: "collect", Code: fabric.Unavailable, Err: errors.New("garbage keeps being referenced again")}
}

func (c *Collector) unlogLive(ctx context.Context, m *collect.Marker, gen uint64) error {
	v, done := c.deps.State.View()
	defer done()
	return c.batches(func(yield func(namespace.Sum) bool) {
		for s := range namespace.Doomed(v) {
			if m.Alive(s) && !yield(s) {
				return
			}
		}
	}, func(s []namespace.Sum) error {
		_, err := c.propose(ctx, &namespace.Spare{Gen: gen, Nodes: s})
		return err
	})
}

// uses counts the live blobs of each pack.
func (c *Collector) uses(m *collect.Marker, v kv.View) map[uint64]collect.Use {
	uses := map[uint64]collect.Use{}
	for b, alive := range m.Index(v) {
		u := uses[b.Pack]
		u.Add(b, alive)
		uses[b.Pack] = u
	}
	return uses
}

// condemn takes packs without live blobs out of use, and compacts the thin ones.
func (c *Collector) condemn(ctx context.Context, m *collect.Marker, gen uint64) error {
	var dead []uint64
	var thin []namespace.Pack
	c.view(func(v kv.View) {
		uses, last, rules := c.uses(m, v), namespace.GetCollection(v), c.rules(v)
		for p := range namespace.Packs(v) {
			switch collect.Judge(rules, last, c.now(), &p, uses[p.Number]) {
			case collect.Condemn:
				dead = append(dead, p.Number)
			case collect.Compact:
				thin = append(thin, p)
			}
		}
	})
	for part := range slices.Chunk(dead, c.cfg.Batch) {
		if _, err := c.propose(ctx, &namespace.Condemn{Gen: gen, Packs: part}); err != nil {
			return err
		}
	}
	c.condemnedAt = c.deps.Boot()
	c.deps.Slog.Info("garbage found", "collection", gen, "packs", len(dead), "thin", len(thin))
	return c.compact(ctx, m, thin)
}

func (c *Collector) rules(v kv.View) collect.Rules {
	return collect.Rules{Orphan: c.cfg.Orphan, Thin: c.cfg.Thin, Backup: namespace.OldestBackup(v)}
}
