package model

import (
	"cmp"
	"math/bits"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/extent"
	"github.com/spokefs/spokefs/prefetch/internal/walk"
)

// A query of narrow columns spends most of its time on the round trips at the start of each file. So while it takes the files
// of a directory in the order of their names, the indexes and columns of the next ones are fetched ahead.

const (
	// filesGrowth is how many files are predicted for each that was read in order, up to maxFilesAhead.
	filesGrowth, maxFilesAhead = 3, 24
)

// tableFiles is the files of a query's directory.
type tableFiles struct {
	sorted  []walk.Entry        // by name; empty until the directory has been listed
	listing bool                // the entries have been asked for
	read    map[fabric.Ino]bool // the files that the query has begun
	latest  *layout             // the last file that the query has begun
}

// next returns the files that the query is expected to read after the latest.
func (t *tableFiles) next(columns int) []walk.Entry {
	at := slices.IndexFunc(t.sorted, func(e walk.Entry) bool { return e.Ino == t.latest.ino })
	inOrder := 0
	for i := at; i >= 0 && t.read[t.sorted[i].Ino]; i-- {
		inOrder++
	}
	if inOrder < min(2, len(t.read)) {
		return nil
	}
	fitting := max(1, MaxPieces/2/max(1, columns*t.latest.rowGroups()))
	later := t.sorted[at+1:]
	return later[:min(len(later), filesGrowth*inOrder, maxFilesAhead, fitting)]
}

func (l *layout) rowGroups() (groups int) {
	for _, member := range l.members {
		if member.Column == 1 {
			groups++
		}
	}
	return groups
}

// followFiles takes a read of an index or a narrow column. It looks ahead at each new file, and ever more rarely in between.
func (m *containers) followFiles(v View, q *query, l *layout) {
	begun := !q.files.read[l.ino]
	if begun && len(q.files.read) < walk.MaxEntries {
		q.files.read[l.ino], q.files.latest = true, l
	}
	mayReadLittle := q.narrowReads > 0 || q.onlyIndexes()
	canList := !q.files.listing && l.dir != 0
	if mayReadLittle && canList && v.Set().speculates() {
		q.files.listing = true
		v.List(l.dir)
	}
	if begun || bits.OnesCount(uint(q.narrowReads)) == 1 {
		m.expectFiles(v, q)
	}
}

// listed takes the entries of a directory, which any model may have asked for.
func (m *containers) listed(v View, e *Event) {
	q := m.queries[e.Ino]
	if q == nil || q.files.latest == nil || !e.Complete {
		return
	}
	q.files.sorted = slices.DeleteFunc(slices.Clone(e.Entries), func(entry walk.Entry) bool {
		return entry.Dir || !extent.IsTable(prefetch.KindOf(entry.Name), entry.Size)
	})
	slices.SortFunc(q.files.sorted, func(a, b walk.Entry) int { return cmp.Compare(a.Name, b.Name) })
	m.expectFiles(v, q)
}

// expectFiles asks for what a query will read of its next files.
func (m *containers) expectFiles(v View, q *query) {
	if !q.readsLittle() {
		return
	}
	for _, entry := range q.files.next(len(q.columns)) {
		owner, f := v.Locate(entry.Ino, entry.Size, prefetch.Parquet)
		if f.readWithin(RevisitAfter) || !owner.Set().speculates() {
			continue
		}
		l := m.layoutOf(owner, &f, q.files.latest.dir)
		l.beginVisit(f.Visit%255 + 1)
		if l.isTable() {
			m.continueQuery(owner, l)
		}
	}
}
