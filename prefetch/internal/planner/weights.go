package planner

import (
	"cmp"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/format"
	"github.com/spokefs/spokefs/prefetch/internal/gate"
)

// Whoever jumps to one tensor is loading the model, though each rank may take only a slice of each. So all tensors are
// fetched, in the order of the layers. That is not the order of a safetensors file, which has layer 10 before layer 2.
// The loader of a sharded model probes all its files first. They follow the one that is being read, in the order of those probes.

// maxProbe is the most that a reader and its kernel take to see the start of a tensor.
const maxProbe = 2 << 20

// load is the tensors of one file that are still to be fetched.
type load struct {
	ino     fabric.Ino
	layout  *layout
	tensors []format.Member
	unit    int32 // the next to offer, counted from the start of tensors[0]
}

// tensorsOf returns the members that are tensors, in the order of loading.
func tensorsOf(members []format.Member) []format.Member {
	tensors := slices.DeleteFunc(slices.Clone(members), func(m format.Member) bool { return m.Tensor == 0 })
	slices.SortFunc(tensors, func(a, b format.Member) int { return cmp.Compare(a.Tensor, b.Tensor) })
	return tensors
}

// beginLoad takes a read of a container, and starts to fetch the model if the read is of one.
func (p *Planner) beginLoad(f *file, l *layout, off int64) {
	if off >= 1<<wholeShift && p.queueLoad(f, l) {
		l.loading = true
		p.loadedLast = f.ino
	}
}

// queueLoad makes sure that a file is among the loads, and reports false if it is no model.
func (p *Planner) queueLoad(f *file, l *layout) bool {
	tensors := l.tensors
	if len(tensors) == 0 && l.kind == prefetch.Safetensors { // its index is not known
		tensors = []format.Member{{Len: f.size}}
	}
	if !l.listed && len(tensors) > 0 {
		p.loads = slices.DeleteFunc(p.loads, func(old *load) bool { return old.ino == f.ino || p.layouts[old.ino] != old.layout })
		p.loads = append(p.loads, &load{ino: f.ino, layout: l, tensors: tensors})
		l.listed = true
	}
	return l.listed
}

// readProbe takes a read that may be a probe: PyTorch and safetensors touch the start of every tensor, one by one, before
// they read the first. A probe counts only for the units that it covers, since the others are still worth fetching. It
// reports whether it has dealt with the read. run is how many bytes the reader has read in a row.
func (p *Planner) readProbe(s *dataSet, f *file, a *prefetch.Access, run int64) bool {
	if run == 0 || a.Mode == prefetch.Off {
		return false
	}
	l := p.layouts[a.Ino]
	if l == nil || len(l.tensors) == 0 || l.size != a.Size {
		return false
	}
	end := a.Off + a.Len
	i, ok := l.memberAt(end + page) // the first request around a fault ends before the fault's page
	if run > maxProbe {
		l.probes = 0
		if l.probed != nil { // the first tensor follows the index without a jump
			p.beginLoad(f, l, a.Off)
		}
		return false
	}
	if !ok || end-run > l.members[i].Off || a.Off > l.members[i].Off+page || end > l.members[i].Off+l.members[i].Len/2 {
		return false
	}
	if i != l.lastProbe {
		l.lastProbe = i
		l.probes++
	}
	if end > l.members[i].Off && (a.Hit != prefetch.Resident || l.probed != nil) {
		if probes := p.probesWith(l); probes > 1 {
			p.queueLoad(f, l)
			ahead := int(min(maxPieces, p.space/8/(run+chunkSlack)))
			l.wantStarts(s, record{a.Ino, end - run, run}, i, min(ahead, 8*probes))
		}
	}
	if l.members[i].Len < 1<<f.unitShift() || l.loading && l.probes < 2 {
		return false
	}
	s.account.Read(a.Len)
	for u := f.unitAt(a.Off); u < f.unitAt(end); u++ {
		if s.rangeOf(u).Off < end-run {
			continue
		}
		if p.use(s, u, a, true); a.Hit == prefetch.Resident {
			p.settle(s, u, a)
		}
	}
	return true
}

// probesWith counts the probes of a file together with those of other shards that are not being read yet.
func (p *Planner) probesWith(l *layout) int {
	probes := l.probes
	for _, ld := range p.loads {
		if ld.layout != l && !ld.layout.loading {
			probes += ld.layout.probes
		}
	}
	return probes
}

// wantStarts asks for what a probe has read of member i, for so many members after it. It goes on at the start of the
// file, where a shard has its layer 10 before its layer 9.
func (l *layout) wantStarts(s *dataSet, probe record, i, count int) {
	if l.probed == nil {
		l.probed = make([]bool, len(l.members))
	}
	l.probed[i] = true
	for step := range min(count, len(l.members)) {
		if next := (i + 1 + step) % len(l.members); !l.probed[next] {
			l.probed[next] = true
			off := max(0, l.members[next].Off+probe.off-l.members[i].Off-page)
			s.wantPiece(record{probe.ino, off, min(probe.len+2*page, l.size-off)})
		}
	}
}

// isLoading reports whether the tensors of a file are known and being fetched.
func (p *Planner) isLoading(f *file) bool {
	return slices.ContainsFunc(p.loads, func(ld *load) bool { return ld.ino == f.ino && ld.layout.loading && len(ld.layout.tensors) > 0 })
}

// leadInModel limits the read-ahead beyond end in a model that is being fetched. Usually there is none, since what follows a
// tensor in the file may be needed much later. But the room for tensors may be full of ones that the reader does not want yet.
// Read-ahead then covers the rest of the tensor that it has jumped to.
func (p *Planner) leadInModel(s *dataSet, f *file, end, limit int64) int64 {
	if s.units[f.unitAt(end-1)].isTensor() || p.roomForTensors(s) >= 1<<f.unitShift() {
		return 0
	}
	if l := p.layouts[f.ino]; l != nil {
		if i, ok := l.memberAt(end - 1); ok && l.queued[i] {
			return min(limit, l.members[i].Off+l.members[i].Len-end)
		}
	}
	return limit
}

// roomForTensors returns how many more bytes of them may be fetched. A data set also holds what has been read.
func (p *Planner) roomForTensors(s *dataSet) int64 {
	switch {
	case s.account.Silenced(gate.Format, p.space):
		return 0
	case s.isLoose():
		return p.space/2 - s.heldBytes
	}
	return p.space/2 - s.account.Unread(gate.Format)
}

func (un *unit) isTensor() bool { return un.model == gate.Format && un.context == formatWeights }

// awaitsLoad reports whether a unit has been fetched for a load that goes on, perhaps in another shard.
func (p *Planner) awaitsLoad(f *file, un *unit) bool {
	return un.cost > 0 && un.isTensor() && slices.ContainsFunc(p.loads, func(ld *load) bool { return ld.ino == f.ino })
}

// looseLimit returns the bytes that may be held of files outside data sets. A model's tensors may come in another order
// than expected, so they get room of their own, and cannot take that of read-ahead.
func (p *Planner) looseLimit(c candidate) int64 {
	switch {
	case len(p.loads) == 0:
		return p.space / 4
	case c.model == gate.Format && c.context == formatWeights:
		return p.space / 2
	}
	return p.space * 3 / 4
}

// pullTensors takes the next unit of a model in a data set.
func (p *Planner) pullTensors(s *dataSet, b *Batch) bool {
	if !slices.ContainsFunc(p.loads, func(ld *load) bool { return ld.layout.loading }) || p.Paced() {
		return false
	}
	if !s.isLoose() && p.roomForTensors(s) <= 0 {
		return false
	}
	first := max(0, slices.IndexFunc(p.loads, func(ld *load) bool { return ld.ino == p.loadedLast }))
	for i := range p.loads {
		ld := p.loads[(first+i)%len(p.loads)]
		owner, n := p.locate(ld.ino, ld.layout.size, ld.layout.kind)
		if owner != s {
			continue
		}
		if v := p.pullLoad(s, &s.files[n], ld, b); v != refused {
			return v == issued
		}
	}
	return false
}

// pullLoad offers the units of a load that have not been read. It returns refused once there are no more.
func (p *Planner) pullLoad(s *dataSet, f *file, ld *load, b *Batch) verdict {
	for ; len(ld.tensors) > 0; ld.tensors, ld.unit = ld.tensors[1:], 0 {
		m := ld.tensors[0]
		for first := f.unitAt(m.Off); first+ld.unit <= f.unitAt(m.Off+m.Len-1); ld.unit++ {
			c := candidate{set: s, unit: first + ld.unit, model: gate.Format, context: formatWeights, displaces: true}
			if s.units[c.unit].visit == f.visits {
				continue
			}
			if v := p.offer(c, b); v != refused {
				return v
			}
		}
	}
	return refused
}

// endLoads gives up the models whose readers have stopped. Another read starts them again.
func (p *Planner) endLoads() {
	beingRead := func(ld *load) bool {
		s, n := p.locate(ld.ino, ld.layout.size, ld.layout.kind)
		return s.files[n].visits != 0 && s.files[n].idle(p.now) <= staleAfter
	}
	anyShard := slices.ContainsFunc(p.loads, func(ld *load) bool { return ld.layout.probed != nil && beingRead(ld) })
	p.loads = slices.DeleteFunc(p.loads, func(ld *load) bool {
		if !beingRead(ld) && (ld.layout.probed == nil || !anyShard) {
			ld.layout.endLoad()
		}
		return !ld.layout.listed
	})
}

func (l *layout) endLoad() {
	l.listed = false
	l.loading = false
}
