package model

import (
	"slices"

	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/extent"
	"github.com/spokefs/spokefs/prefetch/internal/format"
)

// Whoever jumps to one tensor is loading all of them, though each rank may take only a slice of each. So they are fetched in
// the order of the layers, although a safetensors file has layer 10 before layer 2. The loader of several shards probes
// them all first. They follow the one that is being read, in the order of those probes.

// Loading is the description of a data set that is the shards of one neural network.
const Loading = "a model is loaded"

// beginLoad starts to fetch the tensors of a file, if it has any and the offset is beyond its index.
func (m *containers) beginLoad(l *layout, off int64) {
	if off < extent.WholeFile {
		return
	}
	m.queueLoad(l)
	if l.inLoads {
		l.loading = true
		m.loadedLast = l.ino
	}
}

// queueLoad makes sure that a file is among the loads, unless it has no tensors.
func (m *containers) queueLoad(l *layout) {
	tensors := l.tensors
	if len(tensors) == 0 && l.kind == prefetch.Safetensors { // its index is not known
		tensors = []format.Member{{Len: l.size}}
	}
	if !l.inLoads && len(tensors) > 0 {
		m.loads = append(slices.DeleteFunc(m.loads, func(old *layout) bool { return old == l || m.layouts[old.ino] != old }), l)
		l.left, l.unit, l.inLoads = tensors, 0, true
	}
}

// aboutToLoad reports whether a reader has shown that it will load the tensors. One that probes a PyTorch checkpoint may only map it.
func (l *layout) aboutToLoad() bool { return l.probed != nil && l.kind == prefetch.Safetensors }

// Propose offers the next tensors. It may begin while the reader still probes them, or the link would idle meanwhile.
func (m *containers) Propose(v View, _ bool) Verdict {
	if !slices.ContainsFunc(m.loads, func(l *layout) bool { return l.loading || l.aboutToLoad() }) {
		return Refused
	}
	first := max(0, slices.IndexFunc(m.loads, func(l *layout) bool { return l.ino == m.loadedLast }))
	for i := range m.loads {
		l := m.loads[(first+i)%len(m.loads)]
		for owner, f := v.Locate(l.ino, l.size, l.kind); owner == v && len(l.left) > 0; l.left = l.left[1:] {
			from, to := f.UnitAt(l.left[0].Off), f.UnitAt(l.left[0].Off+l.left[0].Len-1)
			w := Want{Model: Format, Context: formatWeights, Displaces: true, Paced: true, Bulk: true, Announced: l.aboutToLoad()}
			if verdict := offerFile(v, w, File{First: from, Units: to - from + 1}, &l.unit, notRead); verdict != Refused {
				return verdict
			}
		}
	}
	return Refused
}

func notRead(v View, unit int32) bool { return !v.Unit(unit).Read }

// endLoads gives up the loads whose readers have stopped. Another read starts them again.
func (m *containers) endLoads(v View) {
	beingRead := func(l *layout) bool {
		_, f := v.Locate(l.ino, l.size, l.kind)
		return f.readWithin(StaleAfter)
	}
	anyShard := slices.ContainsFunc(m.loads, func(l *layout) bool { return l.probed != nil && beingRead(l) })
	m.loads = slices.DeleteFunc(m.loads, func(l *layout) bool {
		if !beingRead(l) && (l.probed == nil || !anyShard) {
			l.endLoad()
		}
		return !l.inLoads
	})
}

func (l *layout) endLoad() { l.inLoads, l.loading = false, false }

func (m *containers) Covers(v View, f File) bool {
	l := m.layouts[f.Ino]
	inLayerOrder := l != nil && l.loading && len(l.tensors) > 0
	return inLayerOrder && v.BulkRoom(Format) >= f.UnitSize
}

// Outlook awaits a tensor for as long as its load goes on, perhaps in another shard.
func (m *containers) Outlook(v View, unit int32) Outlook {
	if u := v.Unit(unit); u.Bulk && slices.ContainsFunc(m.loads, func(l *layout) bool { return l.ino == u.Ino }) {
		return Awaited
	}
	return Unknown
}

func (m *containers) Describe(v View) string {
	for n, files := 0, v.Set().Files; n < files && files <= maxLayouts; n++ {
		if l := m.layouts[v.File(int32(n)).Ino]; l != nil && (l.probed != nil || l.kind == prefetch.Safetensors) {
			return Loading
		}
	}
	return ""
}
