package planner

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/epoch"
	"github.com/spokefs/spokefs/prefetch/internal/gate"
	"github.com/spokefs/spokefs/prefetch/internal/model"
)

// view implements model.View.
type view struct{ *dataSet }

func (v view) Now() fabric.Instant { return v.planner.now }

func (v view) PageSize() int64 { return v.planner.page }

func (v view) Limits() model.Limits {
	p := v.planner
	return model.Limits{Latency: p.link.Latency(), Window: p.link.Window(true), Background: p.link.Window(false),
		ReadAhead: p.cfg.ReadAhead, Space: p.space, Free: p.space - p.held}
}

func (v view) Set() model.Set {
	set := model.Set{ID: v.id, Mode: v.mode, Files: len(v.files), MeanSize: v.meanSize(), Visits: v.seq, Spare: v.account.Spare(),
		Sweep: v.sweep, Records: v.records != nil, Sparse: v.scattered() || v.strided(), InEpochs: v.returns.habit == inEpochs}
	set.Misses, set.Fits = v.opens-v.hits, v.fits()
	if len(v.orders.indexes) > 0 && v.records == nil {
		set.Sorted = v.orders.indexes[0]
	}
	if v.fills() {
		set.Jumped = v.scatter.files
	}
	return set
}

func (v view) File(n int32) model.File {
	f := &v.files[n]
	return model.File{N: n, Ino: f.ino, Size: f.size, Kind: f.kind, First: f.first, Units: f.units(), UnitSize: 1 << f.unitShift(),
		Visit: f.visits, Idle: f.idle(v.Now()), Waited: f.shift&waitedBit != 0}
}

func (v view) Unit(u int32) model.Unit {
	un, r := &v.units[u], v.rangeOf(u)
	return model.Unit{Range: record{Ino: r.Ino, Off: r.Off, Len: r.Len},
		Held: un.slot != 0, Read: un.visit == v.files[un.file].visits, Bulk: un.flags&bulk != 0}
}

func (v view) Locate(ino fabric.Ino, size int64, kind prefetch.Kind) (model.View, model.File) {
	s, n := v.planner.locate(ino, size, kind)
	return view{s}, view{s}.File(n)
}

func (v view) NextInOrder() (next model.Entry, ok bool) {
	var best *schedule
	next.Distance, next.Reach = never, never
	for _, sched := range v.orders.list {
		if file, d, ok := sched.Peek(); ok && !sched.Dormant() && sched.offset()+d < next.Distance {
			best, next.File, next.Distance = sched, file, sched.offset()+d
		}
	}
	if best == nil {
		return next, false
	}
	// An epoch that has not begun may never begin, so only its first files are fetched. One pass
	// is not worth more of the cache than that either, nor is an order that the job keeps leaving.
	if best.waiting() || v.onePass() || !v.keepsToOrder() {
		next.Reach = best.offset() + v.lead(best, v.Soon())
		if v.bypassesDisk() {
			next.Reach = min(next.Reach, v.transit.reach)
		}
	} else {
		next.Reach = v.planner.transitReach(v.dataSet)
	}
	next.Planned, next.Order, next.Offered = best.planned(), best.Schedule, &best.unit
	return next, true
}

func (v view) Soon() int                      { return v.planner.soon(v.dataSet) }
func (v view) Ordered() bool                  { return v.orders.trusted() }
func (v view) Epochs() (*epoch.Tracker, bool) { return v.epochs, v.confident() && v.mayGuess() }
func (v view) Likely(u int32) bool            { return v.template.likely(v.rangeOf(u).Off) }
func (v view) LikelyTail() bool               { return len(v.template.Offered) > 0 && v.template.likelyTail() }
func (v view) Wanted(u int32) bool {
	return v.template.wanted(v.rangeOf(u), v.files[v.units[u].file].size)
}
func (v view) Kept(u int32) bool { return (v.heads == 0 || v.inHead(u)) && v.Wanted(u) }

func (v view) Offer(w model.Want) model.Verdict   { return v.planner.offer(v.dataSet, w) }
func (v view) Foretold(m gate.Model, bytes int64) { v.account.Foretold(m, bytes, v.planner.space) }
func (v view) List(dir fabric.Ino)                { v.planner.effects.List(dir) }
func (v view) Parse(f model.File)                 { v.planner.effects.Parse(f.Ino, f.Kind, f.Size) }

func (v view) Prepare(parts []record) {
	var ranges []Range
	for _, r := range parts {
		ranges = append(ranges, Range{Ino: r.Ino, Off: r.Off, Len: r.Len})
	}
	if len(ranges) > 0 {
		v.planner.effects.Prepare(ranges)
	}
}
