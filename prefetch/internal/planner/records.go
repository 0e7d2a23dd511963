package planner

import (
	"cmp"
	"slices"
	"sort"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/detect"
	"github.com/spokefs/spokefs/prefetch/internal/extent"
	"github.com/spokefs/spokefs/prefetch/internal/jumps"
	"github.com/spokefs/spokefs/prefetch/internal/model"
	"github.com/spokefs/spokefs/prefetch/internal/order"
)

// The samples of a job may be ranges of a few large files. A data set of such records gives each an entry in its table of
// files, under an inode number that no file has, so that all models of orders and epochs work on it unchanged. Reads are
// translated on their way in, and ranges on their way out.

const (
	// maxOverlapped bounds the records that one read is compared with.
	maxOverlapped = 256
	// nearVisits is how soon an order must expect a record for any read that touches it to count as its visit.
	nearVisits = 8
	// minLag is by how many records a worker may trail its job, however small the cache is.
	minLag = 128
)

// record is a range of a real file.
type record = extent.Range

// keyOf returns a record's inode number in the table of files. Real ones have 48 bits.
func keyOf(r record) fabric.Ino {
	h := uint64(r.Ino) * 0x9e3779b97f4a7c15
	h = (h ^ h>>32 ^ uint64(r.Off)) * 0xbf58476d1ce4e5b9
	h = (h ^ h>>32 ^ uint64(r.Len)) * 0x94d049bb133111eb
	return fabric.Ino(h ^ h>>32 | 1<<63)
}

// sizeOf returns what the models count for a record.
func sizeOf(r record) int64 { return max(r.Len, min(r.Len+extent.ChunkSlack, 1<<wholeShift)) }

// records is where the entries of a data set lie. where has one record for each entry in the table of files, and each entry
// is in the fileRecords of its real file.
type records struct {
	where   []record // by entry
	inFile  map[fabric.Ino]*fileRecords
	learned bool // from reads, and not from a plan
	rows    bool // they were learned, and lie at even distances
}

// fileRecords is the records of one real file.
type fileRecords struct {
	entries  []int32 // by offset
	longest  int64   // the length of the longest, which bounds how far before a read its records begin
	unsorted bool    // entries have been added since records.sort
}

// extent returns the bytes from the start of each file to the end of its last record.
func (r *records) extent() (bytes int64) {
	for _, in := range r.inFile { // a sum, in any order
		bytes += r.where[in.entries[len(in.entries)-1]].End()
	}
	return bytes
}

func (ct *catalog) newRecordSet(root fabric.Ino, n int, learned bool) *dataSet {
	s := ct.newSet(detect.Candidate{Root: root}, n)
	s.records = &records{inFile: map[fabric.Ino]*fileRecords{}, learned: learned}
	return s
}

// addRecord returns the entry of a record, and adds it if it is new. records.sort must follow.
func (ct *catalog) addRecord(s *dataSet, r record) int32 {
	if n := s.find(keyOf(r)); n >= 0 {
		return n
	}
	n := ct.addFile(s, keyOf(r), sizeOf(r), prefetch.NoSuffix)
	in := s.records.inFile[r.Ino]
	if in == nil {
		in = &fileRecords{}
		s.records.inFile[r.Ino] = in
	}
	s.records.where = append(s.records.where, r)
	in.entries, in.longest, in.unsorted = append(in.entries, n), max(in.longest, r.Len), true
	return n
}

func (r *records) sort() {
	where := r.where
	for _, in := range r.inFile { // each is sorted by itself, in any order
		if in.unsorted {
			slices.SortFunc(in.entries, func(a, b int32) int { return cmp.Compare(where[a].Off, where[b].Off) })
			in.unsorted = false
		}
	}
}

// hasRecordsOf reports whether any entry of the data set is a range of a file.
func (s *dataSet) hasRecordsOf(ino fabric.Ino) bool {
	return s.records != nil && s.records.inFile[ino] != nil
}

// recordsOf returns the data set that has ranges of a file, or nil.
func (ct *catalog) recordsOf(ino fabric.Ino) *dataSet {
	if i := slices.IndexFunc(ct.sets, func(s *dataSet) bool { return s.hasRecordsOf(ino) }); i >= 0 {
		return ct.sets[i]
	}
	return nil
}

// realRange returns a unit as a range of a real file. That of a record covers whole pages, as the kernel's reads do.
func (s *dataSet) realRange(u int32) Range {
	r := s.rangeOf(u)
	if s.records == nil {
		return r
	}
	rec := s.records.where[s.units[u].file]
	page := s.env.page
	from, to := (rec.Off+r.Off)&^(page-1), min(rec.Off+r.Off+r.Len, rec.End())
	return Range{Ino: rec.Ino, Off: from, Len: (to+page-1)&^(page-1) - from, Shared: true, Planned: !s.learned(), Sliced: s.sliced()}
}

// observeRecords takes a read or a wait of a file that has records in s. It reports false if the file's own models should see it.
// jumped is set if this read is the first of its run.
func (ob *observer) observeRecords(s *dataSet, a *prefetch.Access, r *jumps.Run, jumped bool) bool {
	in, where := s.records.inFile[a.Ino], s.records.where
	first := sort.Search(len(in.entries), func(i int) bool { return where[in.entries[i]].Off+in.longest > a.Off })
	var few [maxOverlapped]int32
	touched := few[:0]
	for _, n := range in.entries[first:min(len(in.entries), first+4*maxOverlapped)] {
		if where[n].Off >= a.Off+a.Len || len(touched) == maxOverlapped {
			break
		}
		if where[n].End() > a.Off {
			touched = append(touched, n)
		}
	}
	streaming := r.Len > max(2<<wholeShift, 2*in.longest)
	runOrWait := r != &noRun || a.Op == prefetch.Wait
	if s.records.rows && !streaming && runOrWait {
		ob.observeRows(s, touched, a, r)
		return true
	}
	if a.Op == prefetch.Wait {
		if streaming {
			return false
		}
		return ob.waitForRecord(s, touched, a)
	}
	if s.learned() { // such records overlap if the kernel reads around faults, but it begins each where it did before
		touched = slices.DeleteFunc(touched, func(n int32) bool {
			apart := max(a.Off-where[n].Off, where[n].Off-a.Off)
			jumpedTo := jumped && apart <= extent.MinPage
			expected := (apart == 0 || streaming) && s.forecast().NextUse(n) <= nearVisits
			begins := jumpedTo || expected
			if begins {
				begins = !ob.takeForIndex(s, n)
			}
			continues := !jumped && s.beingRead(n, ob.now)
			return !begins && !continues
		})
	}
	taken := ob.readRecords(s, touched, a, streaming)
	return taken && !streaming
}

// takeForIndex reports whether a learned record that is being read belongs to the file's index. Every worker reads that, which
// must not count against the epochs. Up to a sixteenth of the records are marked so, if they come again early in an epoch.
func (ob *observer) takeForIndex(s *dataSet, n int32) bool {
	if s.forecast().NextUse(n) <= nearVisits {
		return false
	}
	repeatsEarly := s.epochs.Read(n) && s.epochs.Visited < len(s.files)*3/4
	indexHasRoom := len(s.index) < len(s.files)/16
	if repeatsEarly && indexHasRoom {
		if s.index == nil {
			s.index = map[int32]bool{}
		}
		s.index[n] = true
	}
	return s.index[n]
}

// readRecords decides which of the records that a read touches it is for. The kernel reads whole pages, and more around
// a page fault, so most reads touch neighbours too.
func (ob *observer) readRecords(s *dataSet, touched []int32, a *prefetch.Access, streaming bool) bool {
	where := s.records.where
	overlap := func(n int32) int64 { return min(where[n].End(), a.Off+a.Len) - max(where[n].Off, a.Off) }
	continued, best, bestDistance, visited := int32(-1), int32(-1), never, false
	for _, n := range touched {
		if s.beingRead(n, ob.now) {
			if continued < 0 || overlap(n) > overlap(continued) {
				continued = n
			}
			continue
		}
		distance := s.forecast().NextUse(n)
		atStart := a.Off <= where[n].Off+ob.page // its first page may have come with its neighbour
		sooner := best < 0 || distance < bestDistance
		winsTie := !sooner && distance == bestDistance && overlap(n) > overlap(best)
		switch {
		case overlap(n) < min(ob.page, where[n].Len/2):
		case distance <= nearVisits:
			ob.readRecord(s, n, a, true)
			visited = true
		case atStart && (sooner || winsTie):
			best, bestDistance = n, distance
		}
	}
	switch {
	case visited:
	case continued >= 0:
		ob.readRecord(s, continued, a, false)
	case best >= 0 && !streaming:
		ob.readRecord(s, best, a, true)
	default:
		return false
	}
	if !streaming { // or else the file's own data set counts it
		ob.count(s, a)
	}
	return true
}

// passUnseen takes a visit at a position of a plan. Some planned records are never seen to be read, because the kernel has their
// pages from a neighbour. They count as read once the job is half a cache beyond them, or they would fill it.
func (rt *retainer) passUnseen(s *dataSet, plan *order.Schedule, pos int) {
	if s.records == nil || s.sliced() {
		return
	}
	lag := max(minLag, int(s.filesThatFit())/2/s.forecast().Lanes())
	for n, ok := plan.Pass(pos, lag); ok; n, ok = plan.Pass(pos, lag) {
		if u := s.files[n].first; s.units[u].cost > 0 && !s.arriving(n) && s.forecast().NextUse(n) > 2*lag {
			rt.refund(s, u)
			rt.finish(s, u)
		}
	}
}

// beingRead reports whether a reader may still be in the middle of a record.
func (s *dataSet) beingRead(n int32, now fabric.Instant) bool {
	f := &s.files[n]
	return f.visits != 0 && s.seq-f.lastSeq <= uint32(min(64, len(s.files)/4)) && f.idle(now) < staleAfter
}

// justBegun reports whether an entry is a record of a known order that must stay a little longer. Its visit is only its
// first read, or even one that was meant for its neighbour.
func (s *dataSet) justBegun(n int32, now fabric.Instant) bool {
	orderedRecords := s.records != nil && s.forecast().Any()
	return orderedRecords && s.beingRead(n, now) && s.seq-s.files[n].lastSeq < uint32(len(s.held)/4)
}

func (s *dataSet) arriving(n int32) bool { return s.units[s.files[n].first].flags&inFlight != 0 }

// inRecord returns an access as one of a record's entry. Any read of a small record stands for all of it.
func (s *dataSet) inRecord(n int32, a *prefetch.Access) prefetch.Access {
	f, rec, in := &s.files[n], s.records.where[n], *a
	in.Ino, in.Size, in.Off, in.Len = f.ino, f.size, 0, f.size
	if f.units() > 1 {
		in.Off = max(0, a.Off-rec.Off)
		in.Len = min(a.Off+a.Len, rec.End()) - rec.Off - in.Off
	}
	return in
}

func (ob *observer) readRecord(s *dataSet, n int32, a *prefetch.Access, begins bool) {
	f, in := &s.files[n], s.inRecord(n, a)
	if begins && s.sliced() && f.units() == 1 {
		ob.retainer.checkSlice(s, f.first, a)
	}
	if begins {
		ob.visit(s, n, &in)
	}
	ob.touch(s, f, a)
	if begins || f.units() > 1 {
		ob.read(s, n, &in)
	}
	if a.Hit != prefetch.Resident && a.Mode != prefetch.Off {
		ob.showMiss(s, model.RecordMiss, n, a, s.records.where[n])
	}
}

// waitForRecord gives a wait to the record that was read last.
func (ob *observer) waitForRecord(s *dataSet, touched []int32, a *prefetch.Access) bool {
	touched = slices.DeleteFunc(touched, func(n int32) bool { return s.files[n].visits == 0 })
	if len(touched) == 0 {
		return false
	}
	n := slices.MinFunc(touched, func(a, b int32) int { return cmp.Compare(s.files[a].idle(ob.now), s.files[b].idle(ob.now)) })
	in := s.inRecord(n, a)
	ob.wait(s, &s.files[n], &in)
	return true
}
