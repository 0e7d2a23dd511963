package planner

import "time"

// A job that streams large files at a steady pace is served best by the start of every file, rather than by some
// files whole. The start covers the time that read-ahead needs to get going, and every file then asks the same of
// the link, so no unlucky run of uncached files stalls the job. Such a data set keeps the same heads in every epoch.

// headSteps is the number of parts in which a head is measured.
const headSteps = 64

// thinkMemory is after how many files' worth of bytes a thinkTime halves its sums, so that a new pace can take over.
const thinkMemory = 16

// linkBoundShare is the share of the link's best rate beyond which the link counts as a job's limit.
const linkBoundShare = 0.95

// thinkTime measures the time that a job spends between the reads of one large file, without its waits for data.
type thinkTime struct {
	time  time.Duration // the pauses before the reads, added up
	bytes int64         // of those reads
	reads int64
}

func (t *thinkTime) add(gap time.Duration, bytes, fileSize int64) {
	t.time, t.bytes, t.reads = t.time+gap, t.bytes+bytes, t.reads+1
	if t.bytes > thinkMemory*fileSize {
		t.time, t.bytes, t.reads = t.time/2, t.bytes/2, t.reads/2
	}
}

// over returns the time that the job takes to consume n bytes of one file.
func (t *thinkTime) over(n float64) time.Duration {
	return time.Duration(float64(t.time) * n / float64(max(t.bytes, 1)))
}

// sizeHeads decides how much of the start of each file a data set keeps.
func (rt *retainer) sizeHeads(s *dataSet) {
	bandwidth, _ := rt.link.Measured()
	s.bestLink = max(s.bestLink, bandwidth)
	steps := rt.headsFor(s)
	if steps == s.heads+1 && s.heads > 0 { // the share wavers, and each change costs fetches
		return
	}
	if steps > s.heads || steps == 0 && s.heads > 0 {
		s.sweep.restartAt(rt.sweepStart())
	}
	s.heads = steps
}

// headsFor returns the length of the heads in steps, or 0 if whole files serve the job better.
func (rt *retainer) headsFor(s *dataSet) int64 {
	wanted := float64(s.bytes) * s.parts.Coverage()
	keptOtherwise := !s.retains() || s.returns.habit == returnsSoon || s.forecast().Trusted()
	if keptOtherwise || len(s.units) < 4*len(s.files) || float64(s.share) >= wanted {
		return 0
	}
	forReadAhead := min(max(s.share/8, 2*rt.link.Window(true)), s.share/3)
	budget := float64(s.share - forReadAhead)
	head := budget / float64(len(s.files))
	// A head must last longer than a fetch takes, and for more than the first read. That is tested only once, since
	// a job that has fallen behind reads without a pause.
	endsBeforeFetch := s.thinkTime.over(head) < rt.link.Latency()*3/2
	underTwoReads := head*float64(s.thinkTime.reads) < 2*float64(s.thinkTime.bytes)
	if s.heads == 0 && (endsBeforeFetch || underTwoReads) {
		return 0
	}
	// Where the link is the limit, whole files are better: they need no room for read-ahead, and keep the link busy.
	if s.pace.peak*(1-budget/wanted) > linkBoundShare*float64(s.bestLink) {
		return 0
	}
	return int64(headSteps * budget / wanted)
}

// inHead reports whether the middle of a unit lies in the head of its file.
func (s *dataSet) inHead(u int32) bool {
	r := s.rangeOf(u)
	return (r.Off+r.Len/2)*headSteps < s.files[s.units[u].file].size*s.heads
}
