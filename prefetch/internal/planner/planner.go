// Package planner decides what the prefetch cache fetches, keeps and lets go. It runs all models over the
// accesses of one namespace and shares the link and the cache among the data sets that it finds.
//
// It is a pure step machine: the caller passes in accesses, results and the time, and carries out the Effects.
// The engine and the simulator both run this code. Calls must not overlap.
//
// Fetching is pulled, not queued: whenever the link has room, Step asks each model for its most pressing unit.
// So a prediction that has gone stale is simply never made. docs/internals/planner.md explains the design.
package planner

import (
	"math"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/detect"
	"github.com/spokefs/spokefs/prefetch/internal/extent"
	"github.com/spokefs/spokefs/prefetch/internal/format"
	"github.com/spokefs/spokefs/prefetch/internal/gate"
	"github.com/spokefs/spokefs/prefetch/internal/link"
	"github.com/spokefs/spokefs/prefetch/internal/model"
	"github.com/spokefs/spokefs/prefetch/internal/walk"
)

// Config holds the planner's limits.
type Config struct {
	InFlight  int64 // most bytes being fetched at once
	ReadAhead int64 // most bytes fetched ahead of one sequential reader
	// StreamsOnly switches off every model that looks beyond the file being read.
	StreamsOnly bool
}

// Range is part of a file.
type Range struct {
	Ino      fabric.Ino
	Off, Len int64
	// Shared is set for a record. It needs all chunks that it touches, and other ranges may need the same.
	Shared bool
	// Planned is set for a record that a plan has named. Its job needs nothing around it.
	Planned bool
	// Sliced means that a fetch should bring only the range itself, and not its chunks.
	Sliced bool
	// ReadOnce means that the range is released after one read, so a fetch need not write it to a disk.
	ReadOnce bool
}

// Retention is what the cache should do with a range.
type Retention uint8

// The retentions.
const (
	// Hold protects a range from eviction.
	Hold Retention = iota
	// Rehold protects a held range again, after parts of it had to be fetched on demand.
	Rehold
	// Unhold returns a range to the cache's own policy.
	Unhold
	// Release makes a range the first to be evicted.
	Release
)

// Effects carries out the planner's decisions. No method may block on the network or call the planner.
type Effects interface {
	// Fetch fetches and holds the ranges of a batch; the result goes to Done.
	Fetch(*Batch)
	// Prepare fetches the manifests of ranges that a later batch is expected to have. It has no result.
	Prepare([]Range)
	Retain(Range, Retention)
	// Cached reports whether a range is known to be in the cache.
	Cached(Range) bool
	// List lists up to walk.MaxEntries entries of a directory; the result goes to Listed.
	List(dir fabric.Ino)
	// Survey lists the files of a suspected data set; the result goes to Surveyed.
	Survey(detect.Candidate)
	// Search steps a search to its end and then passes it to Searched.
	Search(*Search)
	// Parse reads the index of a container file, whose kind need not show in its name; the result goes to Parsed.
	Parse(ino fabric.Ino, kind prefetch.Kind, size int64)
	// Space returns the bytes that the planner may hold, given what it holds now.
	Space(held int64) int64
}

const (
	// Tick is how often Step does its housekeeping, and should be called while Busy.
	Tick = 100 * time.Millisecond

	maxSets    = 32
	staleAfter = model.StaleAfter
	// A data set that has not been read for this long gives up its part of the cache.
	setIdle = 10 * time.Minute
	// looseCredit is what may be fetched outside data sets before anything has been read.
	looseCredit = 4 << 20
	fadeEvery   = 5 * time.Minute
)

// Planner plans for one namespace. It passes each call on to the part whose job it is. Each part calls only those above it
// in this list, and the catalog calls back through two small interfaces.
type Planner struct {
	*env
	catalog    *catalog    // the data sets and their files
	retainer   *retainer   // the cache
	dispatcher *dispatcher // the link
	observer   *observer   // what clients do
	advisor    *advisor    // what users could do

	saved  []savedSet     // from an earlier run, and not seen again yet
	ticked fabric.Instant // the time of the last housekeeping
	faded  fabric.Instant // when the account of the loose files was last faded
}

// New returns a planner that knows nothing yet.
func New(cfg Config, effects Effects) *Planner {
	e := &env{cfg: cfg, page: extent.MinPage, effects: effects, random: 1}
	p := &Planner{env: e}
	p.catalog = &catalog{env: e, fileLimit: MaxFiles, surveys: map[detect.Candidate]bool{}}
	estimator, g := link.New(cfg.InFlight), &gate.Gate{}
	p.retainer = &retainer{env: e, catalog: p.catalog, link: estimator, gate: g}
	p.dispatcher = &dispatcher{env: e, catalog: p.catalog, retainer: p.retainer, link: estimator, gate: g}
	p.dispatcher.maxRate, p.dispatcher.leftToday = math.MaxInt64, math.MaxInt64
	p.observer = &observer{env: e, catalog: p.catalog, retainer: p.retainer, dispatcher: p.dispatcher, scatters: map[fabric.Ino]*scatter{}}
	p.advisor = &advisor{catalog: p.catalog, link: estimator}
	p.catalog.start(p.retainer, p.dispatcher)
	return p
}

// SetPageSize sets the size of the pages in which the kernel reads, a power of two. It is called before the first access.
func (p *Planner) SetPageSize(bytes int64) { p.page = bytes }

// Observe takes one access. The planner acts on it at the next Step.
func (p *Planner) Observe(a *prefetch.Access) {
	p.now = max(p.now, a.At)
	p.observer.observe(a)
}

// Step issues what there is room for. It is called after accesses and results have been passed in.
func (p *Planner) Step(now fabric.Instant) {
	p.now = max(p.now, now)
	if p.now.Sub(p.ticked) >= Tick || p.ticked == 0 {
		p.tick()
	}
	p.observer.announce(model.Event{What: model.Step})
	p.dispatcher.dispatch(true)
	p.observer.announce(model.Event{What: model.Dispatched})
	p.dispatcher.dispatch(false)
}

// Busy reports whether the planner has anything to do as time passes.
func (p *Planner) Busy() bool {
	return p.retainer.held > 0 || p.dispatcher.watching()
}

func (p *Planner) tick() {
	elapsed := p.now.Sub(p.ticked)
	p.ticked = p.now
	p.dispatcher.tick(elapsed)
	if p.now.Sub(p.faded) > fadeEvery {
		p.faded = p.now
		p.catalog.loose.account.Fade()
	}
	p.dispatcher.expire()
	p.observer.announce(model.Event{What: model.Tick})
	p.observer.gatherCounters()
	p.catalog.loose.pace.tick(elapsed)
	for _, s := range p.catalog.sets {
		s.pace.tick(elapsed)
		s.orders.DropAbandoned(p.now, setIdle)
		if s.idle(p.now) > setIdle {
			p.retainer.unholdAll(s)
			s.orders.Forget()
			s.sweep.stop()
			s.forgetJob()
		}
	}
	// Learned records help only a job that reads them in epochs.
	useless := func(s *dataSet) bool { return s.learned() && !s.epochs.Regular() && !s.forecast().Trusted() }
	if i := slices.IndexFunc(p.catalog.sets, useless); i >= 0 {
		p.catalog.drop(p.catalog.sets[i])
	}
	p.retainer.tick()
}

// Listed takes the result of Effects.List.
func (p *Planner) Listed(dir fabric.Ino, entries []walk.Entry, complete bool) {
	p.observer.announce(model.Event{What: model.Listed, Ino: dir, Entries: entries, Complete: complete})
}

// Parsed takes the result of Effects.Parse: the file's kind, and the members in the order of their offsets, or none.
func (p *Planner) Parsed(ino fabric.Ino, kind prefetch.Kind, members []format.Member) {
	p.observer.announce(model.Event{What: model.Parsed, Ino: ino, Kind: kind, Members: members})
}

// SetFileLimit sets the most files of all data sets together. Beyond it the least read set is forgotten.
func (p *Planner) SetFileLimit(files int) { p.catalog.fileLimit = files }

// Evicted takes files that somebody else has removed from the cache. Their data sets fetch nothing until they are used again.
func (p *Planner) Evicted(files []fabric.Ino) { p.retainer.evicted(files) }

// Paced reports whether long streams are held back for a moment, so that the next Step should come soon.
func (p *Planner) Paced() bool { return p.dispatcher.link.Paced(p.now) }

// Done takes the result of Effects.Fetch.
func (p *Planner) Done(now fabric.Instant, b *Batch, res Result) {
	p.now = max(p.now, now)
	if res.Bytes == nil {
		p.observer.failed(b)
	}
	p.dispatcher.done(b, res)
}
