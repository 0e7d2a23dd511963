package model

import (
	"cmp"
	"maps"
	"slices"
	"sort"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/extent"
)

// A query reads the same columns of each row group. A narrow column has at most one unit in each, so its parts are fetched as
// pieces. The models of whole units would fetch the wide columns around them.

const (
	// maxSpill is how far beyond a narrow column a run may go and still be put down to the kernel's read-ahead.
	maxSpill = 256 << 10
	// maxSpills is from how many row groups that read-ahead is judged.
	maxSpills = 8
	// columnGrowth is how many row groups are predicted for each that was read. A point lookup reads only one.
	columnGrowth = 8
	// minNarrowReads is how many reads show that a query leaves the wide columns out.
	minNarrowReads = 4
	maxQueries     = 64
	// maxSliced is the longest column that is fetched without the rest of its chunks.
	maxSliced = 2 * extent.ChunkSlack
)

// query is what has lately been read of the tables in one directory.
type query struct {
	last        fabric.Instant  // when it was last looked up
	columns     map[int]*column // the narrow ones, by number
	narrowReads int             // reads that were only for narrow columns
	narrow      int64           // the bytes of those reads
	wide        int64           // the bytes that were read of other columns, or by scans of small tables
	head, tail  int64           // the bytes that are read at the two ends of a file
	files       tableFiles
}

// column is how a query has read one narrow column.
type column struct {
	groups int     // in how many row groups
	spills []spill // of the latest row groups
}

// spill is how many bytes the kernel has read beyond a member of a table.
type spill struct {
	ino    fabric.Ino
	member int
	bytes  int64
}

// noteSpill takes a spill, which grows with each request of the kernel.
func (c *column) noteSpill(s spill) {
	if i := slices.IndexFunc(c.spills, func(old spill) bool { return old.ino == s.ino && old.member == s.member }); i >= 0 {
		c.spills[i].bytes = max(c.spills[i].bytes, s.bytes)
		return
	}
	c.spills = append(c.spills[max(0, len(c.spills)+1-maxSpills):], s)
}

// usualSpill returns how far the kernel will read beyond the column in the next row groups. It errs on the long side,
// since a piece that is too short costs a wait and a whole chunk.
func (c *column) usualSpill() int64 {
	sorted := slices.SortedFunc(slices.Values(c.spills), func(a, b spill) int { return cmp.Compare(a.bytes, b.bytes) })
	if sorted[len(sorted)/2].bytes == 0 {
		return 0
	}
	return sorted[len(sorted)*3/4].bytes + 2*extent.MinPage // the columns lie differently in their pages
}

// selective reports whether the query reads mostly narrow columns.
func (q *query) selective() bool { return q.narrowReads >= minNarrowReads && q.narrow > q.wide }

// onlyIndexes reports whether the query has read the indexes of several files and nothing else, as one that counts rows does.
func (q *query) onlyIndexes() bool { return q.narrow+q.wide == 0 && len(q.files.read) > 2 }

// readsLittle reports whether the query leaves out most of each file, so that its parts are worth predicting.
func (q *query) readsLittle() bool { return q.selective() || q.onlyIndexes() }

// queryIn returns the query on a directory. A new one begins after a pause.
func (m *containers) queryIn(v View, dir fabric.Ino) *query {
	q := m.queries[dir]
	if q == nil || v.Now().Sub(q.last) > StaleAfter {
		if len(m.queries) >= maxQueries {
			clear(m.queries)
		}
		q = &query{columns: map[int]*column{}, files: tableFiles{read: map[fabric.Ino]bool{}}}
		m.queries[dir] = q
	}
	q.last = v.Now()
	return q
}

func (l *layout) isTable() bool { return len(l.members) > 0 && l.members[0].Column > 0 }

func (l *layout) isNarrow(i int) bool {
	return l.members[i].Column > 0 && l.members[i].Len <= l.unitSize
}

// membersOf returns the members that a read is for, as a range of their numbers. The kernel rounds a read to whole pages, so
// the read may begin in the member before those, and end in the one after.
func (l *layout) membersOf(r extent.Range, page int64) (first, end int) {
	beginningAt := func(off int64) int {
		return sort.Search(len(l.members), func(i int) bool { return l.members[i].Off >= off })
	}
	first, end = beginningAt(r.Off), beginningAt(r.End())
	if end > first+1 {
		last := l.members[end-1]
		if last.Off > r.End()-page && last.Off+last.Len > r.End() {
			end--
		}
	}
	roundedDown := r.Off%page == 0 && first < end && l.members[first].Off < r.Off+page
	if inside, ok := l.memberAt(r.Off); ok && !roundedDown {
		return inside, max(end, inside+1)
	}
	return first, end
}

// isTail reports whether a range is what readers take to get the index: the last 64 KiB or so, in case it is long.
func (l *layout) isTail(r extent.Range) bool { return r.End() >= l.size && r.Len <= maxSpill }

// readTable takes a read of a table. It returns the span that has the read, and whether that is only for narrow columns.
// A span says more than a thread's run, since the kernel reads ahead for whichever thread comes by.
func (m *containers) readTable(v View, f *File, l *layout, r extent.Range) (span extent.Range, narrow bool) {
	q := m.queryIn(v, l.dir)
	span = l.noteRead(r.Off, r.Len)
	if !l.scanned && l.size <= l.unitSize && 2*l.bytesRead() >= l.size {
		l.scanned = true
		q.wide += l.size // outweighs the first half, which has passed for narrow columns
	}
	if l.isTail(span) {
		q.tail = max(q.tail, span.Len)
		m.followFiles(v, q, l)
		return span, false
	}
	return span, m.readColumns(v, f, l, span)
}

// readColumns takes a span, and reports whether it is only for narrow columns.
func (m *containers) readColumns(v View, f *File, l *layout, span extent.Range) (narrow bool) {
	first, end := l.membersOf(span, v.Limits().Page)
	isScan := span.Len > 4*l.unitSize || l.scanned
	if isScan || first == end || span.End() >= l.size {
		return false
	}
	q := m.queryIn(v, l.dir)
	followsNarrow := first > 0 && l.isNarrow(first-1) && l.queued[first-1]
	spillsOver := followsNarrow && !l.isNarrow(first) && span.End()-l.members[first].Off <= maxSpill
	if spillsOver { // the requests of read-ahead overtake each other
		first--
	}
	last, beyond := end-1, int64(0)
	if into := span.End() - l.members[last].Off; last > first && into < l.members[last].Len && into <= maxSpill {
		last, beyond = last-1, into
	}
	for i := first; i <= last; i++ {
		if !l.isNarrow(i) {
			l.expectMember(v, f, i, max(span.Off, l.members[i].Off))
			return false
		}
	}
	if span.Off == 0 { // the kernel reads far ahead at the start of any file, so this tells no column
		q.head = max(q.head, span.Len)
		return true
	}
	for i := first; i < last; i++ {
		m.readNarrow(v, l, i, 0)
	}
	m.readNarrow(v, l, last, beyond)
	return true
}

// claimTable counts a read of a table for its query. No unit is worth fetching for a narrow column.
func (m *containers) claimTable(v View, l *layout, e *Event) {
	q := m.queryIn(v, l.dir)
	if span, narrow := m.readTable(v, &e.File, l, extent.Range{Off: e.Off, Len: e.Len}); narrow {
		q.narrowReads++
		q.narrow += e.Len
		e.Claim.Probe, e.Claim.Only, e.Claim.Striped = true, span, q.selective()
		m.followFiles(v, q, l)
	} else if _, inMember := l.memberAt(e.Off); inMember && !l.isTail(span) {
		q.wide += e.Len
	}
}

// observeSmall takes an event of a file that is one unit. It is followed as a table if its reader begins with the index.
// Data sets are left out, since their models fetch such files whole.
func (m *containers) observeSmall(v View, e *Event) {
	if e.File.Kind != prefetch.Parquet || !v.Set().Loose() {
		return
	}
	l, r := m.layouts[e.Ino], extent.Range{Off: e.Off, Len: e.Len}
	knownTable := l != nil && l.size == e.Size && l.isTable()
	readsIndex := r.End() >= e.Size && e.Run <= maxSpill
	followed := l != nil || readsIndex
	switch {
	case e.What == Arriving && knownTable:
		l.beginVisit(e.File.Visit)
		m.claimTable(v, l, e)
	case e.What == Read && e.Run > 0 && followed:
		l = m.layoutOf(v, &e.File, e.Parent)
		if !l.parsed {
			l.readEarly(r)
		}
	case e.What == Waited && l != nil:
		q := m.queryIn(v, l.dir)
		e.Claim.Table = q.wide <= q.narrow
	}
}

// readNarrow takes a read of a narrow column in one row group, and predicts that column in the next ones.
func (m *containers) readNarrow(v View, l *layout, i int, beyond int64) {
	q, number := m.queryIn(v, l.dir), l.members[i].Column
	if l.queued[i] && beyond <= 0 {
		return
	}
	if q.columns[number] == nil {
		q.columns[number] = &column{}
	}
	c := q.columns[number]
	if !l.queued[i] {
		c.groups++
	}
	c.noteSpill(spill{l.ino, i, beyond})
	l.queued[i] = true
	l.expectColumn(v, q, number, i+1)
}

// continueQuery predicts in a new file the narrow columns that a query has read in the ones before.
func (m *containers) continueQuery(v View, l *layout) {
	q := m.queryIn(v, l.dir)
	if !l.endsPredicted && !q.files.read[l.ino] && q.readsLittle() {
		l.endsPredicted = true
		l.expectPart(v, q, extent.Range{Off: l.size - q.tail, Len: q.tail}, true)
		l.expectPart(v, q, extent.Range{Len: q.head}, q.head <= maxSpill)
	}
	for _, number := range slices.Sorted(maps.Keys(q.columns)) {
		if q.selective() && q.columns[number].groups > 1 {
			l.expectColumn(v, q, number, 0)
		}
	}
}

// expectColumn asks for a column in the row groups from a member on. It goes no further than a window of the link.
func (l *layout) expectColumn(v View, q *query, number, from int) {
	c := q.columns[number]
	limits, groups, beyond := v.Limits(), columnGrowth*c.groups, c.usualSpill()
	for i, lead := from, int64(0); i < len(l.members) && groups > 0 && lead < limits.Window; i++ {
		member := l.members[i]
		if member.Column != number || !l.isNarrow(i) {
			continue
		}
		groups--
		length := member.Len + beyond
		lead += length + extent.ChunkSlack
		// A later piece for the same member has only what the earlier ones lack.
		if done := l.predicted[i]; done == 0 || done+limits.Page < length {
			l.predicted[i] = length
			l.expectPart(v, q, extent.Range{Off: member.Off + done, Len: length - done}, member.Len <= maxSliced)
		}
	}
}

// expectPart asks for the pages of a range. If it is short, they may come without the rest of their chunks.
func (l *layout) expectPart(v View, q *query, r extent.Range, short bool) {
	if r.Len <= 0 || r.Off < 0 {
		return
	}
	r.Ino = l.ino
	expect := v.ExpectPiece
	// A scan needs the rest of the chunks too. And a table that is read again is worth them, since the cache keeps only chunks.
	if short && q.wide <= q.narrow && l.visit <= 1 {
		expect = v.ExpectSlice
	}
	expect(Format, formatNarrow, r.Pages(v.Limits().Page, l.size))
}
