package model

import (
	"sort"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/extent"
	"github.com/spokefs/spokefs/prefetch/internal/format"
)

const (
	maxLayouts = 64
	// maxEarlyReads bounds the reads of a file that are kept until its index is known.
	maxEarlyReads = 32
)

// Contexts of the wants.
const (
	formatIndex = iota
	formatMember
	formatColumn
	formatWeights
	formatArchive
	formatProbe
	formatNarrow
)

// containers fetches what the index of a file says that its reader needs next.
type containers struct {
	layouts    map[fabric.Ino]*layout
	made       []fabric.Ino          // the files of the layouts, the oldest first
	loads      []*layout             // whose tensors are to be fetched
	loadedLast fabric.Ino            // the file whose tensors a reader last went to; its load is served first
	queries    map[fabric.Ino]*query // by directory
}

func newContainers() Model {
	return &containers{layouts: map[fabric.Ino]*layout{}, queries: map[fabric.Ino]*query{}}
}

// layout is what is known of one open container file. It has no members until it is parsed, and queued and predicted are
// always as long as members.
type layout struct {
	ino, dir       fabric.Ino
	size, unitSize int64
	kind           prefetch.Kind   // by its name until it is parsed, and then by its content
	visit          uint8           // the File.Visit that its predictions are for
	parsed         bool            // the result of View.Parse has arrived, perhaps without members
	members        []format.Member // by offset
	queued         []bool          // by member: a read of it has been acted on in this visit
	predicted      []int64         // by member: the bytes of a narrow column that have been asked for
	endsPredicted  bool            // so have the bytes that a query reads at the two ends of a table
	scanned        bool            // it is a table of one unit, in which all columns are narrow, and half of it has been read
	spans          extent.Set      // that have been read
	early          []extent.Range  // read before the index was parsed

	tensors []format.Member // in the order of loading
	left    []format.Member // those that are still to be fetched
	unit    int32           // the next to offer, counted from the start of left[0]
	inLoads bool            // it has been put among the loads, and that load has not ended
	loading bool            // its tensors are being read
	probing
}

// memberAt returns the member that has an offset.
func (l *layout) memberAt(off int64) (i int, ok bool) {
	i = sort.Search(len(l.members), func(i int) bool { return l.members[i].Off+l.members[i].Len > off })
	return i, i < len(l.members) && l.members[i].Off <= off
}

func (m *containers) Observe(v View, e *Event) {
	switch f := &e.File; {
	case e.What == Tick:
		m.endLoads(v)
	case e.What == Parsed:
		m.parsed(v, e)
	case e.What == Listed:
		m.listed(v, e)
	case f.Units <= 1:
		m.observeSmall(v, e)
	case e.What == Arriving:
		m.claim(v, e)
	case e.What == Waited:
		m.claimWait(e)
	case e.What == Read:
		m.read(v, e)
	case e.What == Visit && format.IndexAtEnd(f.Kind): // the reader goes to the index first
		expectRange(v, f, f.Size-1, f.Size, f.Size, formatIndex)
	case e.What == Visit && f.Kind == prefetch.Tar: // there is no index, so the reader goes through it from the start
		expectRange(v, f, 0, v.Limits().Background, 0, formatArchive)
	}
}

// expectRange queues the units that overlap [from, to), for a reader at the offset at.
func expectRange(v View, f *File, from, to, at int64, context uint8) {
	for u := f.UnitAt(from); from < min(to, f.Size) && u <= f.UnitAt(to-1); u++ {
		v.Expect(Want{Model: Format, Context: context, Unit: u}, dueAfter(v, f.offsetOf(u)-at))
	}
}

// claim says what the index tells about a read. What follows a tensor in the file may be needed much later, so it is not
// worth a guess. But the room for tensors may be full of ones that the reader does not want yet. The rest of the tensor that
// it has jumped to is then left to read-ahead.
func (m *containers) claim(v View, e *Event) {
	l, f, end := m.layouts[e.Ino], &e.File, e.Off+e.Len
	e.Claim.Indexed = m.indexed(e)
	if l == nil || l.size != e.Size {
		return
	}
	if l.isTable() || len(l.tensors) > 0 && !l.inLoads {
		l.beginVisit(f.Visit)
	}
	if l.isTable() {
		m.claimTable(v, l, e)
	}
	if l.parsed && len(l.tensors) == 0 {
		return
	}
	span := l.noteRead(e.Off, e.Len)
	if len(l.tensors) == 0 {
		return
	}
	e.Claim.Only = shortSpan(span)
	e.Claim.Probe = m.probe(v, l, e, span)
	e.Claim.Bounded = l.loading
	if !l.loading || v.Unit(f.UnitAt(end-1)).Bulk || m.Covers(v, *f) {
		return
	}
	e.Claim.Lead = f.Size
	if i, ok := l.memberAt(end - 1); ok && l.queued[i] {
		e.Claim.Lead = l.members[i].Off + l.members[i].Len - end
	}
}

// claimWait says what the index tells about a wait.
func (m *containers) claimWait(e *Event) {
	e.Claim.Indexed = m.indexed(e)
	if l := m.layouts[e.Ino]; l != nil && len(l.tensors) > 0 {
		e.Claim.Only = shortSpan(l.spans.At(e.Off))
	}
}

// indexed reports whether a file is a container, by its name or its content.
func (m *containers) indexed(e *Event) bool {
	l := m.layouts[e.Ino]
	byName := format.Indexed(e.File.Kind) || format.Indexed(e.Kind)
	return byName || l != nil && format.Indexed(l.kind)
}

// mayHideIndex reports whether a read justifies a look at a file's first bytes. Hugging Face's cache names files by their
// hashes, and checkpoints have all kinds of suffixes. The reader of a container begins near one of its ends, with requests
// that arrive in any order. If those ends are cached, it shows only when it streams a member.
func mayHideIndex(e *Event) bool {
	nearAnEnd := e.Off < extent.WholeFile || e.Off+e.Len > e.File.Size-extent.WholeFile
	missInLargeFile := e.File.Size >= extent.LargeFile && e.Hit != prefetch.Resident
	return missInLargeFile && (nearAnEnd || e.Claim.Sequential)
}

// read takes a read of a file that may have an index. Only a jump is taken for the start of a member.
func (m *containers) read(v View, e *Event) {
	if !mayHideIndex(e) && (e.Claim.Sequential || !e.Claim.Indexed) {
		return
	}
	f := &e.File
	l := m.layoutOf(v, f, e.Parent)
	if e.Claim.Sequential {
		return
	}
	l.beginVisit(f.Visit)
	r := extent.Range{Off: e.Off, Len: e.Len}
	if !l.parsed {
		l.readEarly(r)
	}
	m.jump(v, f, l, r)
}

// readEarly keeps a read until the index is known.
func (l *layout) readEarly(r extent.Range) {
	if len(l.early) < maxEarlyReads {
		l.early = append(l.early, r)
		l.noteRead(r.Off, r.Len)
	}
}

// layoutOf returns what is known of a file in a directory, and asks for its index if that is nothing.
func (m *containers) layoutOf(v View, f *File, dir fabric.Ino) *layout {
	l := m.layouts[f.Ino]
	if l == nil || l.size != f.Size {
		if l == nil {
			m.makeRoom(f.Ino)
		}
		l = &layout{ino: f.Ino, dir: dir, size: f.Size, unitSize: f.UnitSize, kind: f.Kind, visit: f.Visit}
		m.layouts[f.Ino] = l
		v.Parse(*f)
	}
	return l
}

// makeRoom takes a file that is about to get a layout, and forgets the oldest if there are too many.
func (m *containers) makeRoom(ino fabric.Ino) {
	m.made = append(m.made, ino)
	if len(m.made) > maxLayouts {
		delete(m.layouts, m.made[0])
		m.made = m.made[1:]
	}
}

// beginVisit forgets what was predicted for an earlier visit.
func (l *layout) beginVisit(visit uint8) {
	if l.visit != visit {
		l.visit = visit
		l.probed, l.before, l.after = nil, 0, 0
		if !l.inLoads { // a process that joins a load finds the spans in the kernel's cache
			l.spans = nil
		}
		l.endLoad()
		clear(l.queued)
		clear(l.predicted)
		l.endsPredicted, l.scanned = false, false
	}
}

// jump takes a read that does not continue another.
func (m *containers) jump(v View, f *File, l *layout, r extent.Range) {
	if l.isTable() {
		if span, narrow := m.readTable(v, f, l, r); narrow || l.isTail(span) {
			return
		}
	}
	m.beginLoad(l, r.Off)
	if first, end := l.membersOf(r, v.Limits().Page); first < end && !l.isNarrow(first) {
		l.expectMember(v, f, first, max(r.Off, l.members[first].Off))
	}
}

// expectMember queues a member from an offset on and, in a table, the same column of the later row groups.
func (l *layout) expectMember(v View, f *File, i int, off int64) {
	if l.queued[i] {
		return
	}
	l.queued[i] = true
	member, limits := l.members[i], v.Limits()
	expectRange(v, f, off, min(member.Off+member.Len, off+limits.ReadAhead), off, formatMember)
	lead := member.Len
	for j := i + 1; member.Column > 0 && j < len(l.members) && lead < limits.Window; j++ {
		if later := l.members[j]; later.Column == member.Column {
			expectRange(v, f, later.Off, later.Off+later.Len, later.Off-lead, formatColumn)
			lead += later.Len
		}
	}
}

func (m *containers) parsed(v View, e *Event) {
	l := m.layouts[e.Ino]
	if l == nil || l.parsed {
		return
	}
	l.kind = e.Kind
	l.parsed, l.members, l.queued = true, e.Members, make([]bool, len(e.Members))
	l.predicted = make([]int64, len(e.Members))
	l.tensors = format.Tensors(e.Members)
	l.endLoad()
	owner, f := v.Locate(l.ino, l.size, prefetch.NoSuffix)
	for _, r := range l.early {
		m.jump(owner, &f, l, r)
	}
	if l.isTable() {
		m.continueQuery(owner, l)
	}
}
