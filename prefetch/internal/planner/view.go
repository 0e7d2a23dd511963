package planner

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/gate"
	"github.com/spokefs/spokefs/prefetch/internal/model"
)

// view implements model.View.
type view struct {
	*dataSet
	dispatcher *dispatcher
}

func (dp *dispatcher) viewOf(s *dataSet) model.View { return &view{s, dp} }

func (v *view) Now() fabric.Instant { return v.env.now }

func (v *view) Limits() model.Limits {
	dp := v.dispatcher
	return model.Limits{Latency: dp.link.Latency(), Rate: dp.rate(), LeftToday: dp.leftToday,
		Window: dp.link.Window(true), Background: dp.link.Window(false),
		ReadAhead: dp.cfg.ReadAhead, Space: dp.retainer.space, Free: dp.retainer.space - dp.retainer.held, Page: dp.page}
}

func (v *view) Set() model.Set {
	set := model.Set{ID: v.id, Mode: v.mode, Files: len(v.files), MeanSize: v.meanSize(), Visits: v.seq, Spare: v.account.Spare(),
		Sweep: v.sweep.start, Records: v.records != nil, Sparse: v.scattered() || v.strided(), InEpochs: v.returns.habit == inEpochs}
	set.Epochs = v.epochs
	set.Bytes, set.LargeFiles, set.FilesRead = v.bytes, v.largeFiles(), v.returns.distinct
	set.Share, set.Fits, set.Strided = v.share, v.fits(), v.strided()
	if v.records == nil {
		set.Sorted = v.orders.FirstIndex()
	}
	if v.scatter != nil {
		set.Jumps = v.scatter.Tracker
	}
	return set
}

func (v *view) File(n int32) model.File {
	f := &v.files[n]
	return model.File{N: n, Ino: f.ino, Size: f.size, Kind: f.kind, First: f.first, Units: f.units(), UnitSize: 1 << f.unitShift(),
		Visit: f.visits, Idle: f.idle(v.Now()), Waited: f.shift&waitedBit != 0}
}

func (v *view) Unit(u int32) model.Unit {
	un, r := &v.units[u], v.rangeOf(u)
	return model.Unit{Ino: r.Ino, Off: r.Off, Len: r.Len,
		Held: un.slot != 0, Read: un.visit == v.files[un.file].visits, Bulk: un.flags&bulk != 0}
}

func (v *view) Locate(ino fabric.Ino, size int64, kind prefetch.Kind) (model.View, model.File) {
	s, n := v.dispatcher.catalog.locate(ino, size, kind)
	return s.view, s.view.File(n)
}

func (v *view) Reach() (int, bool) {
	return v.dispatcher.retainer.transitReach(v.dataSet), v.bypassesDisk()
}
func (v *view) Soon() int                { return v.dispatcher.retainer.soon(v.dataSet) }
func (v *view) Ordered() bool            { return v.forecast().Trusted() }
func (v *view) Upcoming() model.Upcoming { return &v.orders }
func (v *view) Parts() *model.Parts      { return &v.parts }
func (v *view) ExpectsRest() bool        { return v.confident() && v.mayGuess() }
func (v *view) Wanted(u int32) bool {
	r := v.rangeOf(u)
	return v.parts.Wanted(r.Off, r.Len, v.files[v.units[u].file].size)
}
func (v *view) Kept(u int32) bool { return (v.heads == 0 || v.inHead(u)) && v.Wanted(u) }

func (v *view) Offer(w model.Want) model.Verdict { return v.dispatcher.offer(v.dataSet, w) }
func (v *view) Foretold(m gate.Model, bytes int64) {
	v.account.Foretold(m, bytes, v.dispatcher.retainer.space)
}
func (v *view) List(dir fabric.Ino) { v.env.effects.List(dir) }
func (v *view) Parse(f model.File)  { v.env.effects.Parse(f.Ino, f.Kind, f.Size) }

func (v *view) Prepare(parts []record) {
	var ranges []Range
	for _, r := range parts {
		ranges = append(ranges, Range{Ino: r.Ino, Off: r.Off, Len: r.Len})
	}
	if len(ranges) > 0 {
		v.env.effects.Prepare(ranges)
	}
}
