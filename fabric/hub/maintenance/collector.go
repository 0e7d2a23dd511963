package maintenance

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/collect"
	"github.com/spokefs/spokefs/fabric/hub/internal/group"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/longlock"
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
	// MaxListed limits the files to drain, and the blobs to heal, that are kept in memory. A task keeps a quarter as many
	// packs there. Default 2^20.
	MaxListed int
	// Markers is how many goroutines mark or compact at once. Default: half of the cores, from 2 to 16.
	Markers int
	// Requests is how many packs are deleted, or scrubbed, at once. Default 64, with which S3 frees more than a hub node writes.
	Requests int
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
	c.Requests = cmp.Or(c.Requests, 64)
	c.DrainLeast = cmp.Or(c.DrainLeast, 256)
	c.MaxListed = cmp.Or(c.MaxListed, 1<<20)
	c.Markers = cmp.Or(c.Markers, min(max(runtime.GOMAXPROCS(0)/2, 2), 16))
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
	// Marks is private scratch space on disk (state.Scratch). A restart may lose its latest writes, but no earlier ones
	// without those. If it is a collect.KeySetter it must be safe for concurrent use; otherwise one goroutine marks.
	Marks kv.View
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

	marks kv.View // Deps.Marks, safe for concurrent use

	// Tasks of different kinds run at the same time. Each holds the mutex of its kind.
	collecting longlock.Mutex // Collect, Reap and Undelete
	repairing  longlock.Mutex // Scrub, Verify, Heal, ListNewPacks and Drain; guards scrub, healing and listing
	inspecting longlock.Mutex // Report, TreeProblems, CheckPacks and Rewrite
	closed     atomic.Bool

	// condemnedAt is the Instant when this collector last condemned something, or began to lead. Every session must renew after it
	// before anything is deleted.
	condemnedAt atomic.Int64
	beganGen    atomic.Uint64 // the last collection that this collector has worked on
	scrub       scrubState
	healing     healState
	listing     listingState

	nextDrain, nextHeal, nextReap fabric.Instant // when each task is due again; only one step of Run uses each, so they need no lock
	reapErr                       error          // of the last Reap by CollectIfDue

	// Run has waited since awaitingSince for another node to continue the collection awaitedGen.
	awaitedGen    uint64
	awaitingSince fabric.Instant
}

// New returns a Collector, which does nothing until Run or another method is called.
func New(cfg Config, deps Deps) *Collector {
	c := &Collector{cfg: cfg.WithDefaults(), deps: deps, marks: deps.Marks}
	if _, concurrent := deps.Marks.(collect.KeySetter); !concurrent {
		c.marks, c.cfg.Markers = &lockedView{view: deps.Marks}, 1
	}
	c.condemnedAt.Store(int64(deps.Boot()))
	return c
}

// Run does all due maintenance while this node leads, until ctx ends. A collection may take hours, so it runs beside the
// other tasks.
func (c *Collector) Run(ctx context.Context) error {
	tick := time.NewTicker(c.cfg.Look)
	defer tick.Stop()
	collecting := make(chan struct{}, 1) // full while the goroutine runs
	defer func() { collecting <- struct{}{} }()
	warn := func(err error) {
		if err != nil && ctx.Err() == nil {
			c.deps.Slog.Warn("bucket maintenance failed; will retry", "err", err)
		}
	}
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
		if _, ours, _ := c.deps.Log.Leading(); !ours {
			c.Follow()
			continue
		}
		warn(c.Maintain(ctx))
		select {
		case collecting <- struct{}{}:
			go func() {
				warn(c.CollectIfDue(ctx))
				<-collecting
			}()
		default:
		}
	}
}

// Maintain does the due scrubbing, healing and draining. It, CollectIfDue and Follow are the steps of Run, for a caller
// with its own schedule. None of them may run beside itself.
func (c *Collector) Maintain(ctx context.Context) error {
	// A task that fails does not stop the others.
	return errors.Join(c.scrubAndHeal(ctx), c.ListNewPacks(ctx), c.drainIfDue(ctx))
}

// Follow forgets what is valid only while this node leads.
func (c *Collector) Follow() {
	c.condemnedAt.Store(int64(c.deps.Boot()))
	c.repairing.Lock()
	defer c.repairing.Unlock()
	c.scrub.begun, c.healing = false, healState{}
	c.scrub.lost.Store(0)
}

// rest returns when to repeat a pass over all packs that began at began, so that a large namespace does not spend more
// than a twentieth of its time on it.
func (c *Collector) rest(began fabric.Instant) fabric.Instant {
	now := c.deps.Boot()
	return now.Add(min(20*time.Duration(now-began), time.Hour))
}

func (c *Collector) scrubAndHeal(ctx context.Context) error {
	bad := c.scrub.bad.Load()
	scrubErr := c.Scrub(ctx)
	began := c.deps.Boot()
	if began < c.nextHeal && c.scrub.bad.Load() == bad {
		return scrubErr
	}
	left, err := c.Heal(ctx)
	c.nextHeal = 0
	isHealed := err == nil && left.Blobs+len(left.Files) == 0
	if isHealed {
		c.nextHeal = c.rest(began)
	}
	return errors.Join(scrubErr, err)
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

// CollectIfDue deletes the garbage whose grace period is over, and collects if Config.Every has passed.
func (c *Collector) CollectIfDue(ctx context.Context) error {
	began := c.deps.Boot()
	if began < c.nextReap {
		return c.reapErr
	}
	c.reapErr = c.Reap(ctx)
	c.nextReap = c.rest(began)
	return cmp.Or(c.reapErr, c.collectAfterReap(ctx))
}

// collectAfterReap collects if that is due, even if some garbage could not be deleted.
func (c *Collector) collectAfterReap(ctx context.Context) error {
	last := c.collection()
	if last.Stage == namespace.Sweeping && c.since(last.Since) < max(c.cfg.Every, c.cfg.Orphan) {
		return nil
	}
	if last.Gen == 0 && !c.hasPacks() {
		return nil
	}
	waits := c.leavesToBeginner(last)
	if waits {
		return nil
	}
	return c.Collect(ctx)
}

// awaitBeginner is how long a leader leaves an unfinished collection to the node that began it. That covers a restart
// and a rolling upgrade, after which leadership returns to that node.
const awaitBeginner = time.Hour

// leavesToBeginner reports whether to wait for the node that has a collection's marks, rather than start again. The wait begins
// with the first call that finds the collection.
func (c *Collector) leavesToBeginner(last namespace.Collection) bool {
	isUnfinished := last.Gen != 0 && last.Stage == namespace.Marking
	if !isUnfinished {
		return false
	}
	beganHere := last.Gen == c.beganGen.Load() || collect.Resumable(c.marks, last)
	if beganHere {
		return false
	}
	if c.awaitedGen != last.Gen {
		c.awaitedGen, c.awaitingSince = last.Gen, c.deps.Boot()
		c.deps.Slog.Info("waiting for the node that began a garbage collection to lead again", "collection", last.Gen, "for", awaitBeginner)
	}
	return c.deps.Boot().Sub(c.awaitingSince) < awaitBeginner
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

// begin waits until no other task of a kind is in progress.
func (c *Collector) begin(kind *longlock.Mutex) (end func(), err error) {
	kind.Lock()
	if c.closed.Load() {
		kind.Unlock()
		return nil, &fabric.Error{Op: "collect", Code: fabric.Unavailable}
	}
	return kind.Unlock, nil
}

// Close waits for the tasks in progress and makes later ones return Unavailable. The Collector's dependencies can then
// be closed.
func (c *Collector) Close() {
	for _, kind := range []*longlock.Mutex{&c.collecting, &c.repairing, &c.inspecting} {
		kind.Lock()
		c.closed.Store(true)
		kind.Unlock()
	}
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
