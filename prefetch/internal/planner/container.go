package planner

import (
	"sort"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/format"
	"github.com/spokefs/spokefs/prefetch/internal/gate"
)

const maxLayouts = 64

// Contexts of the format model's predictions.
const (
	formatIndex = iota
	formatMember
	formatColumn
	formatWeights
	formatArchive
)

// layout is what is known of one open container file.
type layout struct {
	size    int64
	kind    prefetch.Kind // by its name until it is parsed, and then by its content
	visit   uint8
	parsed  bool
	members []format.Member
	queued  []bool  // by member
	early   []int64 // offsets read before the index was parsed

	tensors   []format.Member // in the order of loading; none unless the file is a model
	listed    bool            // among the loads
	loading   bool            // its tensors are being read
	probes    int             // of different tensors in a row
	lastProbe int             // a member
	probed    []bool          // by member: its start has been fetched; nil until the reader probes
}

// memberAt returns the member that has an offset.
func (l *layout) memberAt(off int64) (i int, ok bool) {
	i = sort.Search(len(l.members), func(i int) bool { return l.members[i].Off+l.members[i].Len > off })
	return i, i < len(l.members) && l.members[i].Off <= off
}

// openContainer starts the fetches that a file's format calls for when it is opened.
func (p *Planner) openContainer(s *dataSet, n int32) {
	f := &s.files[n]
	if f.units() == 1 {
		return
	}
	switch f.kind {
	case prefetch.Zip, prefetch.Parquet: // the reader goes to the index at the end first
		p.wantUnit(s, f.first+f.units()-1, 0, gate.Format, formatIndex)
	case prefetch.Tar: // there is no index, so the reader goes through it from the start
		p.want(s, n, 0, p.link.Window(false), 0, gate.Format, formatArchive)
	}
}

// isContainer reports whether a file is known to have an index.
func (p *Planner) isContainer(ino fabric.Ino, byName prefetch.Kind) bool {
	l := p.layouts[ino]
	return format.Indexed(byName) || l != nil && format.Indexed(l.kind)
}

// mayHideIndex reports whether a read justifies a look at a file's first bytes. Hugging Face's cache names files by their
// hashes, and checkpoints have all kinds of suffixes. The reader of a container begins near one of its ends, with requests
// that arrive in any order. If those ends are cached, it shows only when it streams a member.
func mayHideIndex(f *file, a *prefetch.Access, sequential bool) bool {
	nearAnEnd := a.Off < 1<<wholeShift || a.Off+a.Len > f.size-1<<wholeShift
	return f.size >= minScattered && a.Hit != prefetch.Resident && (nearAnEnd || sequential)
}

// readContainer takes a read of a file that may have an index. Only a jump is taken for the start of a member.
func (p *Planner) readContainer(s *dataSet, n int32, a *prefetch.Access, sequential bool) {
	f, off := &s.files[n], a.Off
	if f.units() == 1 || !mayHideIndex(f, a, sequential) && (sequential || !p.isContainer(f.ino, f.kind)) {
		return
	}
	l := p.layouts[f.ino]
	if l == nil || l.size != f.size {
		if len(p.layouts) >= maxLayouts {
			clear(p.layouts)
		}
		l = &layout{size: f.size, kind: f.kind, visit: f.visits}
		p.layouts[f.ino] = l
		p.effects.Parse(f.ino, f.kind, f.size)
	}
	if sequential {
		return
	}
	if l.visit != f.visits {
		l.visit = f.visits
		l.probed = nil
		l.endLoad()
		clear(l.queued)
	}
	if !l.parsed && len(l.early) < 32 {
		l.early = append(l.early, off)
	}
	p.wantMember(s, n, l, off)
	p.beginLoad(f, l, off)
}

// wantMember queues the rest of the member at an offset and, in a table, the same column of the later row groups.
func (p *Planner) wantMember(s *dataSet, n int32, l *layout, off int64) {
	i, ok := l.memberAt(off)
	if !ok || l.queued[i] {
		return
	}
	m := l.members[i]
	l.queued[i] = true
	p.want(s, n, off, min(m.Off+m.Len, off+p.cfg.ReadAhead), off, gate.Format, formatMember)
	lead := m.Len
	for j := i + 1; m.Column > 0 && j < len(l.members) && lead < p.link.Window(true); j++ {
		if later := l.members[j]; later.Column == m.Column {
			p.want(s, n, later.Off, later.Off+later.Len, later.Off-lead, gate.Format, formatColumn)
			lead += later.Len
		}
	}
}

// Parsed takes the result of Effects.Parse: the file's kind, and the members in the order of their offsets, or none.
func (p *Planner) Parsed(ino fabric.Ino, kind prefetch.Kind, members []format.Member) {
	l := p.layouts[ino]
	if l == nil || l.parsed {
		return
	}
	l.kind = kind
	l.parsed, l.members, l.queued = true, members, make([]bool, len(members))
	l.tensors = tensorsOf(members)
	l.endLoad()
	s, n := p.locate(ino, l.size, prefetch.NoSuffix)
	for _, off := range l.early {
		p.wantMember(s, n, l, off)
		p.beginLoad(&s.files[n], l, off)
	}
}
