package hub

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
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
)

// CollectConfig bounds a Collector.
type CollectConfig struct {
	// Every is the time from the end of one collection to the next. Default 24 h.
	Every time.Duration
	// Orphan is how long what nothing names can still be read, and brought back. Default 24 h: the
	// longest read of an old version, and a day for an operator to notice.
	Orphan time.Duration
	// Thin is the share of a pack that must be alive, or it is compacted. Default 0.5.
	Thin float64
	// Look is the time between looks at what is due. Default 1 min.
	Look time.Duration
	// Batch is how many nodes are read at once, and how many blobs or packs a command names.
	// Default 1024: applied in a few ms, so that no writer waits longer for it.
	Batch int
	// ScrubEvery is the time in which every pack is read and verified. Default 30 days.
	ScrubEvery time.Duration
	// ScrubBytes is how much scrub reads at each Look. Default 1 GiB: 17 MB/s, 44 TB in 30 days.
	ScrubBytes int64
	// Rounds is how often a collection marks again because something dead was named meanwhile.
	// Default 8; then the next collection tries.
	Rounds int
	// DrainAfter is how long inline content rests before it moves into a pack, and the time between
	// looks for it. Default 1 h: what is soon changed, or read elsewhere, is cheaper inline.
	DrainAfter time.Duration
	// DrainLeast is the size from which it moves, in bytes. Default 256: below it, its root and two
	// records in the index would save little.
	DrainLeast int
	// MaxListed bounds the files to drain, and the blobs to heal, that are in memory. Default 1 M.
	MaxListed int
}

// WithDefaults fills in the zero fields.
func (c CollectConfig) WithDefaults() CollectConfig {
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

// CollectDeps are the edges of a Collector.
type CollectDeps struct {
	Log    Log
	State  State
	Packs  Packs
	Bucket storage.Bucket // may delete
	Prefix string         // of the keys of the namespace's packs
	Hasher *chunk.Hasher
	Marks  kv.View // its own, on disk: state.Scratch
	// Renewed is the earliest moment at which one of the live sessions was last heard.
	Renewed func() fabric.Instant
	// Recover asks the nodes for blobs of bad packs: Namespace.Recover.
	Recover func(ctx context.Context, refs []storage.Ref)
	Boot    func() fabric.Instant
	Wall    func() time.Time
	Slog    *slog.Logger
}

// Collector finds what nothing names any more, takes it out of use, and deletes it when nobody can
// need it. It works in the leader, beside everything else: no writer waits for it. What it does
// is safe at any node and any time, since namespace.Apply checks each step.
type Collector struct {
	cfg  CollectConfig
	deps CollectDeps

	busy sync.Mutex // held for one step: a collection, a look at what is due, a report
	// heard is when this collector last knew that something was condemned, or began: sessions must
	// be heard after it before anything is deleted.
	heard   fabric.Instant
	closed  bool
	scrub   scrubbed
	healing healing

	nextDrain fabric.Instant // Run's own
}

// NewCollector makes a Collector. It does nothing until Run, or until asked.
func NewCollector(cfg CollectConfig, deps CollectDeps) *Collector {
	return &Collector{cfg: cfg.WithDefaults(), deps: deps, heard: deps.Boot()}
}

// Run collects and deletes in the leader, until ctx ends.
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
			c.heard, c.scrub.begun, c.healing = c.deps.Boot(), false, healing{}
			c.scrub.lost.Store(0)
			c.busy.Unlock()
			continue
		}
		if err := c.turn(ctx); err != nil && ctx.Err() == nil {
			c.deps.Slog.Warn("the upkeep of the bucket stopped, and goes on later", "err", err)
		}
	}
}

// turn does what is due. One chore that fails does not hold up the others: a full bucket takes no
// drain, and needs the collection.
func (c *Collector) turn(ctx context.Context) error {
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
	last := c.last()
	if last.Stage == namespace.Sweeping && c.since(last.Since) < max(c.cfg.Every, c.cfg.Orphan) {
		return nil
	}
	if last.Gen == 0 && !c.grown() {
		return nil
	}
	return c.Collect(ctx)
}

// grown reports whether there is anything that a first collection could look at.
func (c *Collector) grown() (yes bool) {
	c.view(func(v kv.View) {
		for range namespace.Packs(v) {
			yes = true
			return
		}
	})
	return yes
}

// begin waits until no other step is in progress.
func (c *Collector) begin() (end func(), err error) {
	c.busy.Lock()
	if c.closed {
		c.busy.Unlock()
		return nil, &fabric.Error{Op: "collect", Code: fabric.Unavailable}
	}
	return c.busy.Unlock, nil
}

// Close waits for the step in progress; later ones are Unavailable. What the Collector works on can be
// closed then.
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

func (c *Collector) last() (last namespace.Collection) {
	c.view(func(v kv.View) { last = namespace.GetCollection(v) })
	return last
}

func (c *Collector) now() fabric.Time { return fabric.Time(c.deps.Wall().UnixNano()) }

func (c *Collector) since(t fabric.Time) time.Duration { return time.Duration(c.now() - t) }

// propose logs an op. Precondition: this is not, or no longer, the time for it.
func (c *Collector) propose(ctx context.Context, op namespace.Op) (namespace.OpResult, error) {
	res, err := own(ctx, c.deps.Log, c.deps.Wall(), op)
	if err != nil {
		return namespace.OpResult{}, err
	}
	if res[0].Code != fabric.OK {
		return res[0], &fabric.Error{Op: "collect", Code: res[0].Code}
	}
	return res[0], nil
}

// Collect marks what is alive and takes out of use what is not. Precondition: what the last
// collection found still waits to be deleted.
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
	if err := c.markRoots(ctx, m, stop); err != nil {
		return err
	}
	if err := c.markTouched(ctx, m); err != nil {
		return err
	}
	if err := c.doom(ctx, m, gen); err != nil {
		return err
	}
	if err := c.sweep(ctx, m, gen); err != nil {
		return err
	}
	return c.condemn(ctx, m, gen)
}

// markRoots marks from all roots of one view of the state (2).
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

// markTouched marks from what was named again since the collection began (3).
func (c *Collector) markTouched(ctx context.Context, m *collect.Marker) error {
	v, done := c.deps.State.View()
	defer done()
	for r := range namespace.Touched(v) {
		m.Mark(r, storage.Node)
		if err := c.follow(ctx, m, stop); err != nil {
			return err
		}
	}
	return nil
}

// stop is for a node that cannot be read: what it names would be taken for dead.
func stop(err error) error { return err }

// follow marks all that is below what is marked. unread decides what a node that cannot be read means.
func (c *Collector) follow(ctx context.Context, m *collect.Marker, unread func(error) error) error {
	for {
		nodes := m.Next(c.cfg.Batch)
		if len(nodes) == 0 {
			return nil
		}
		for b, err := range c.deps.Packs.Fetch(ctx, storage.Scrub, nodes) {
			sum, err := c.summarize(b, err)
			if err != nil {
				if err := unread(fmt.Errorf("read node %s: %w", b.Ref, err)); err != nil {
					return err
				}
				continue
			}
			m.Parts(b.Ref, sum.Level, sum.Children)
		}
	}
}

// doom logs which nodes are dead.
func (c *Collector) doom(ctx context.Context, m *collect.Marker, gen uint64) error {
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

// batches returns f what all yields, in slices that one command can name.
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

// sweep puts the dooms in force. A doomed node that was named again meanwhile is alive, and so is all
// it names: that is spared first.
func (c *Collector) sweep(ctx context.Context, m *collect.Marker, gen uint64) error {
	for range c.cfg.Rounds {
		_, err := c.propose(ctx, &namespace.Sweep{Gen: gen})
		if !errors.Is(err, fabric.Precondition) {
			return err
		}
		if last := c.last(); last.Gen != gen || last.Stage != namespace.Marking {
			if last.Gen == gen {
				return nil // the proposal came twice
			}
			return err // another leader's collection
		}
		if err := c.markTouched(ctx, m); err != nil {
			return err
		}
		if err := c.spare(ctx, m, gen); err != nil {
			return err
		}
	}
	return &fabric.Error{Op: "collect", Code: fabric.Unavailable, Err: errors.New("what was dead is being named again all the time")}
}

func (c *Collector) spare(ctx context.Context, m *collect.Marker, gen uint64) error {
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

// uses counts what is alive in each pack, after the dooms are in force.
func (c *Collector) uses(m *collect.Marker, v kv.View) map[uint64]collect.Use {
	uses := map[uint64]collect.Use{}
	for b, alive := range m.Index(v) {
		u := uses[b.Pack]
		u.Add(b, alive)
		uses[b.Pack] = u
	}
	return uses
}

// condemn takes packs out of use, and copies what is alive in thin ones.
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
	c.heard = c.deps.Boot()
	c.deps.Slog.Info("garbage found", "collection", gen, "packs", len(dead), "thin", len(thin))
	return c.compact(ctx, m, thin)
}

func (c *Collector) rules(v kv.View) collect.Rules {
	return collect.Rules{Orphan: c.cfg.Orphan, Thin: c.cfg.Thin, Backup: namespace.OldestBackup(v)}
}
