package follow

import (
	"slices"
	"time"

	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/prefetch/internal/order"
)

const (
	// maxSample bounds the visits of a sample.
	maxSample = 8192
	// glanceSize is after how many visits the smallest seeds are tried. Each visit costs a round trip until the order is known.
	glanceSize = 16
	// maxSearchSize is how many visits the first search of a sample takes, unless the data set is small.
	maxSearchSize = 64
	// readerSearches bounds the searches for single readers; see searchReader.
	readerSearches = 16
)

// Search is a search for the order of one data set.
type Search struct {
	order.Search
	reader  *reader      // whose visits the sample is; nil if they are everybody's
	samples int          // the inquiry's count of samples when it was made, which tells whether its sample is still the present one
	from    int          // where its sample begins in the data set's
	known   int          // how many of its indexes are no guesses
	split   *order.Split // whose parts are the others, or nil
}

// searchOf returns a search of some visits of the sample, with all indexes that are known or guessed.
func (o *Orders) searchOf(s *Set, from, size int) *Search {
	job := &Search{samples: o.samples, from: from, known: len(o.indexes), split: o.split}
	job.Indexes = o.indexes
	job.Sample = order.FilesOf(o.sample[from:][:size])
	if o.split != nil {
		job.Indexes = slices.Concat(o.indexes, o.split.Parts)
	}
	return job
}

// inquiry is the visits that no schedule explains, and the searches that have been made with them. At most one search runs at a time.
type inquiry struct {
	sample   []order.Visit // the oldest first
	searched int           // the length of the sample at the last search
	samples  int           // how often the sample has been started
	heads    int           // samples that were searched from their start, until startOver; see due
	surveyed int           // samples when the files were last listed
	glanced  bool          // the data set's first visits have been tried with the smallest seeds
	scans    bool          // all small seeds are tried for this sample
	fetched  bool          // a visit of the sample has needed the hub

	readerSearched uint32 // the data set's count of visits at the last search for one reader

	searching   bool          // a search has been passed to Effects.Search, and has not returned
	paused      []*Search     // scans, the oldest first
	scannedLast bool          // the latest search was a scan
	drawn       *Search       // the search of this sample for a drawn seed, if it is worth one
	paired      bool          // drawn has the workers' first files, or has no use for them
	waited      time.Duration // the data set's total when drawn began

	processes [16]uint32 // of the latest visits, the newest last
	// The first visit to each file in this epoch and in the last, which may show the job's numbering.
	thisEpoch, lastEpoch []order.Visit
	split                *order.Split // that was guessed, until an order is found
	splitSearched        int          // the length of the sample at the last search for one
	ownSplit             *order.Split // of which the learned numbering is a part, or nil
	heldOutRun           int          // unexpected visits in a row to the held-out files of either

	// What the last drawn seed tells about the next.
	wasDrawn bool          // a drawn seed has been found since the last first search, so the next one needs no scan
	origin   *order.Origin // as in order.Found
	batch    int           // as in order.Found
}

// restartSample begins a new sample with the latest visits.
func (q *inquiry) restartSample(latest []int32) {
	q.sample, q.searched, q.fetched, q.drawn = q.appendLatest(q.sample[:0], latest), 0, false, nil
	q.splitSearched = 0
	q.samples++
}

// RetrySearches forgets all failed searches but one, since they were made with a false start of the job.
func (q *inquiry) RetrySearches() { q.heads = min(q.heads, 1) }

// InheritFailures takes over how often the searches of another data set have failed.
func (q *inquiry) InheritFailures(other *Orders) { q.heads = other.heads }

// AddToSample takes a visit from before the data set was made.
func (q *inquiry) AddToSample(v order.Visit) { q.sample = append(q.sample, v) }

// DelayReaderSearch puts off the next search for one thread's order, as if one had been made at a count of visits.
func (q *inquiry) DelayReaderSearch(visits uint32) { q.readerSearched = visits }

// NoteFetch takes a read that has needed the hub.
func (q *inquiry) NoteFetch() { q.fetched = true }

// Searching reports whether a search is in progress.
func (q *inquiry) Searching() bool { return q.searching }

// searchAgain has the sample searched from its start, since there are new indexes.
func (q *inquiry) searchAgain() {
	q.paused = nil
	if q.searched > 0 {
		q.searched = 0
		q.heads--
		q.drawn = nil
	}
}

// startOver forgets the sample, and that searches have failed.
func (q *inquiry) startOver() {
	q.restartSample(nil)
	q.heads = 0
}

// Turn takes the latest visits as the first of a new epoch.
func (q *inquiry) Turn(latest []int32) {
	q.lastEpoch = q.thisEpoch
	q.thisEpoch = q.appendLatest(nil, latest)
}

// appendLatest appends the latest visits, given their files.
func (q *inquiry) appendLatest(visits []order.Visit, latest []int32) []order.Visit {
	for i, file := range latest {
		visits = append(visits, order.Visit{Process: q.processes[len(q.processes)-len(latest)+i], File: file})
	}
	return visits
}

// SetIndexes takes the result of a survey, and reports whether the files have changed. The sample is then searched again.
func (o *Orders) SetIndexes(indexes [][]int32) (changed bool) {
	o.surveyed = o.samples
	if o.numbering != nil {
		indexes = append(indexes, o.numbering)
	}
	if slices.EqualFunc(o.indexes, indexes, slices.Equal) {
		return false
	}
	o.indexes = indexes
	o.split = nil
	o.splitSearched = 0
	o.searchAgain()
	return true
}

// SetFirstPass gives a new data set of records its indexes, and the visits of the epoch from which they were learned.
func (o *Orders) SetFirstPass(indexes [][]int32, visits []order.Visit) {
	o.indexes, o.lastEpoch = indexes, visits
}

// FirstIndex returns the files in the order of their names, or the records in that of their first pass. It is nil if only
// plans have shown the files.
func (o *Orders) FirstIndex() []int32 {
	if len(o.indexes) == 0 {
		return nil
	}
	return o.indexes[0]
}

// Seeds returns a copy of the seeds that were found lately, and whether the job uses the same in every epoch.
func (o *Orders) Seeds() (seeds []uint32, repeats bool) { return slices.Clone(o.seeds), o.repeats }

// SetSeeds restores what Seeds has returned.
func (o *Orders) SetSeeds(seeds []uint32, repeats bool) { o.seeds, o.repeats = seeds, repeats }

// Note takes a visit before the data set's Epochs see it.
func (o *Orders) Note(s *Set, v order.Visit) {
	copy(o.processes[:], o.processes[1:])
	o.processes[len(o.processes)-1] = v.Process
	switch {
	case o.Trusted() && s.Epochs.Visited > earlyMatches: // before that, the trust may be in the last job
		o.thisEpoch, o.lastEpoch = nil, nil
	case !s.Records && !s.Epochs.Read(v.File):
		o.thisEpoch = append(o.thisEpoch, v)
	}
}

// searchSize returns how many visits the search for a seed takes.
func (s *Set) searchSize() int { return min(maxSearchSize, s.Files/4) }

// search starts a search each time the unexplained visits have grown fourfold, and in between goes on with the long ones.
func (o *Orders) search(s *Set) {
	size := s.searchSize()
	if o.searching || s.Files < order.MinFiles || len(o.indexes) == 0 {
		return
	}
	if (!s.Epochs.Regular() || !o.fetched) && len(o.seeds) == 0 { // a job whose files are all cached needs the CPU more
		return
	}
	if o.searched == 0 && len(o.sample) >= size {
		o.skipValidation()
	}
	var job *Search
	switch {
	case len(o.sample) >= max(size, 4*o.searched):
		job = o.newSearch(s, size)
	case !o.glanced && o.heads == 0 && len(o.sample) >= glanceSize: // a few workers with a usual seed need not wait for more
		o.glanced = true
		job = o.searchOf(s, 0, len(o.sample))
		job.Glance = true
	default:
		job = o.resumeSearch(s)
	}
	if job != nil {
		o.searching = true
		job.allowSlice()
		s.Effects.Search(job)
	}
}

// newSearch returns the next search of a sample. The first two scan all small seeds, which takes seconds of CPU time
// and is done ever more rarely for a job whose seed is never found.
func (o *Orders) newSearch(s *Set, size int) *Search {
	first := o.searched == 0
	var job *Search
	switch {
	case first:
		job = o.firstSearch(s, size)
	case o.searched == size && o.scans && s.Files >= 32*size:
		size *= 4
		o.searched = size
		job = o.searchOf(s, 0, size)
		job.Prefix = randperm.MaxPrefix
	default:
		o.searched = len(o.sample)
		job = o.searchOf(s, len(o.sample)-size, size)
	}
	job.Known = o.nearSeeds()
	if !o.seeksNumbering() {
		return job
	}
	job.Splits = o.newSplitSearch(s)
	if first && o.drawn != nil {
		o.drawn.Splits = job.Splits
	}
	if len(o.sample) <= min(maxSample/4, len(o.lastEpoch)/4) {
		job.Numbering = &order.Numbering{First: o.lastEpoch, Second: order.FilesOf(o.sample), Files: s.Files}
		job.Numbering.Later = s.Epochs.Number > 2 && o.searched > size // it would delay the scan
	}
	return job
}

// firstSearch returns the search of a sample's start, and prepares that for a drawn seed.
func (o *Orders) firstSearch(s *Set, size int) *Search {
	o.heads++
	o.searched = size
	worthwhile := o.due() && (!s.Records || s.Rows)
	o.scans, o.wasDrawn = worthwhile && !o.wasDrawn, false
	if worthwhile {
		o.drawn = o.searchOf(s, 0, size)
		o.drawn.Drawn = order.NewDrawn(o.origin)
		o.paired, o.waited = !order.Pairable(s.Files) || o.sample[0].Process == 0, s.Waited
	}
	job := o.searchOf(s, 0, size)
	job.After = o.origin
	if o.scans {
		job.Prefix = 32
	}
	return job
}

// due reports whether this sample gets the costly searches. After failures, ever more samples are left out.
func (q *inquiry) due() bool { return q.heads&(q.heads-1) == 0 }

// nearSeeds returns the seeds that were found lately, and those of their next epochs.
func (o *Orders) nearSeeds() (seeds []uint32) {
	for _, seed := range slices.Backward(o.seeds) {
		for _, near := range []uint32{seed, seed + 1, seed + 2} {
			if !slices.Contains(seeds, near) {
				seeds = append(seeds, near)
			}
		}
	}
	return seeds
}

// searchReader seeks the order of one thread or client, which other jobs or an earlier phase may hide in the sample. That takes a few
// dozen shuffles, so it is done at most readerSearches times in as many visits as there are files.
func (o *Orders) searchReader(s *Set, r *reader) {
	size := order.RisingSample
	if !r.oneWorker() {
		size = s.searchSize()
	}
	due := int(s.Visits-o.readerSearched) >= max(s.Files/readerSearches, size)
	strays := r.process != 0 && r.strayed >= size
	maySearch := !o.searching && o.fetched && s.Files >= order.MinFiles
	if !due || !strays || !maySearch {
		return
	}
	job := &Search{reader: r, known: len(o.indexes)}
	job.Indexes, job.Sample = o.indexes, slices.Clone(r.latest[len(r.latest)-size:])
	job.Known, job.OneWorker = order.WithPopular(o.nearSeeds()), r.oneWorker()
	o.searching, o.readerSearched = true, s.Visits
	s.Effects.Search(job)
}

// Searched takes a search that has ended.
func (o *Orders) Searched(s *Set, job *Search) {
	o.searching = false
	o.queueScan(job)
	found, ok := job.Result()
	if ok && found.Index >= job.known {
		found = o.asOwnNumbering(job, found)
	}
	switch {
	case job.Split() != nil:
		o.guess(job.Split())
		o.search(s)
	case !ok:
		surveyDue := o.due() && o.surveyed != o.samples // files may have come or gone
		if surveyDue && !s.Records && job.reader == nil {
			o.surveyed = o.samples
			s.Effects.Survey()
		}
		if (o.drawn != nil || len(o.paused) > 0) && s.Active {
			o.search(s)
		}
	case !found.Shuffled && o.windowVisits > 0 && job.reader == nil:
	case job.reader != nil:
		o.remember(found)
		o.adoptForReader(s, job, found)
	case job.samples != o.samples: // the job has moved on, but the seed tells the next one
		o.learn(job, found)
	default:
		samplerSeed := found.Shuffled && !found.Drawn
		startsLaterEpoch := s.Epochs.Number > 1 && found.Start < found.Span
		if samplerSeed && startsLaterEpoch && len(o.seeds) > 0 {
			o.repeats = found.Seed == o.seeds[len(o.seeds)-1]
		}
		o.learn(job, found)
		o.adopt(s, job, found)
	}
}
