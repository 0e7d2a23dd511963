// Package replay simulates jobs that read through a cache and a link, in virtual time. It runs the planner that
// the spoke ships, next to simple baselines and an oracle that knows every read in advance.
//
// A stream makes its reads one after another, each no earlier than Lead before its consumer needs it. A read that
// completes late delays its whole job. Two runs with the same input give the same result.
package replay

import (
	"cmp"
	"container/heap"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spokefs/spokefs/prefetch"
)

// Read is one row of a trace.
type Read struct {
	Time           time.Duration // when a consumer that never waits needs the bytes
	Stream         int           // Stream / 1000 is the job
	File           string        // a path
	Offset, Length int64
	Size           int64 // of the file
}

// Trace is the reads of one or more jobs.
type Trace struct {
	Name  string
	Lead  time.Duration
	Reads []Read
	// Unread lists files that exist but are never read, by path, with their sizes.
	Unread map[string]int64
	// Plans are the orders that the jobs could submit, one per epoch.
	Plans [][]string
}

// LimitDemand slows a trace down, if need be, until its jobs together read at most rate bytes per second.
// Lead stays as it is, since a longer one would hide every miss.
func (t *Trace) LimitDemand(rate float64) {
	if len(t.Reads) == 0 {
		return
	}
	var bytes int64
	first, last := t.Reads[0].Time, t.Reads[0].Time
	for _, r := range t.Reads {
		bytes, first, last = bytes+r.Length, min(first, r.Time), max(last, r.Time)
	}
	factor := max(1, float64(bytes)/rate/max(last-first, time.Millisecond).Seconds())
	for i := range t.Reads {
		t.Reads[i].Time = first + time.Duration(float64(t.Reads[i].Time-first)*factor)
	}
}

// Setting is the cache and the link of a run.
type Setting struct {
	// Cache is the cache's size as a share of the distinct bytes read.
	Cache float64 `json:"cache"`
	// Link is the link's rate as a multiple of what the jobs need beyond the cache.
	Link float64       `json:"link"`
	RTT  time.Duration `json:"rtt_ns"`
	// Mode is that of the policies Learned and Planned.
	Mode prefetch.Mode `json:"-"`
	// MaxSeed, if not 0, ends a search for a sampler's seed there. It saves real time only; the simulated search
	// takes as long as a whole one.
	MaxSeed uint32 `json:"-"`
}

// Policy is a way to fill the cache.
type Policy string

// The policies. A baseline with "+8" reads 8 MiB ahead of every read.
const (
	Learned Policy = "learned"
	Planned Policy = "planned" // Learned, with the trace's plans submitted
	Oracle  Policy = "oracle"
)

// Baselines are the simple policies that the learned one is scored against.
func Baselines() []Policy {
	return []Policy{"lru", "s3fifo", "static", "lru+8", "s3fifo+8", "static+8"}
}

// Result is the outcome of one run.
type Result struct {
	Policy Policy `json:"policy"`
	// AU is the ideal time of all jobs over that time plus Stall, without each job's first step.
	AU    float64       `json:"au"`
	Stall time.Duration `json:"stall_ns"`
	// HitRatio is the share of reads that did not wait, and WarmHitRatio that of the second half of the trace.
	HitRatio     float64       `json:"hit_ratio"`
	WarmHitRatio float64       `json:"warm_hit_ratio"`
	P99          time.Duration `json:"p99_read_ns"`
	WANBytes     int64         `json:"wan_bytes"`
	CacheBytes   int64         `json:"cache_bytes"`
	LinkRate     int64         `json:"link_bytes_per_second"`
	// Jobs is the planner's own report.
	Jobs []prefetch.Job `json:"jobs,omitempty"`
}

const (
	streamsPerJob = 1000
	maxBlocks     = 1 << 24
)

// job tracks how far a job has fallen behind.
type job struct {
	first, last       time.Duration // the Times of its first read, and of the latest that is complete
	delay, firstDelay time.Duration // its stall so far, and the part of that in its first step
}

// row is a read with its file and blocks resolved.
type row struct {
	Read
	file        *file
	first, last int32 // blocks
	use         int32 // the number of its first block use in the whole trace
}

// stream is one reader, which makes its reads one after another.
type stream struct {
	id      int
	job     *job
	rows    []row         // that are not complete
	open    *file         // that the planner last saw it open
	issued  time.Duration // when its present read began
	waiting int           // blocks
	late    bool          // all of them were being fetched already
}

// sim is one run.
type sim struct {
	trace   *Trace
	setting Setting
	tree    tree
	streams []*stream
	jobs    []*job
	rows    []row // by time
	events  events
	now     time.Duration
	running int // streams
	link    link
	cache   cache
	driver  driver

	waits           []time.Duration // of each complete read
	warmReads, warm int             // the reads of the trace's second half, and those of them that did not wait
}

// driver is what a policy does beyond its cache.
type driver interface {
	// read is called when a read has been issued, and done when it is complete.
	read(st *stream, r *row, missed bool)
	done(st *stream, r *row, waited time.Duration)
	// step is called after each event.
	step()
}

// Run simulates a trace under one policy.
func Run(t *Trace, setting Setting, policy Policy) (Result, error) {
	if !(setting.Cache > 0) || !(setting.Link > 0) || setting.RTT <= 0 {
		return Result{}, errors.New("cache, link and round-trip time must be above zero")
	}
	s := &sim{trace: t, setting: setting}
	if err := s.prepare(); err != nil {
		return Result{}, err
	}
	var learned *learnedDriver
	switch {
	case policy == Learned || policy == Planned:
		learned = newLearned(s, policy == Planned)
		s.driver = learned
	case policy == Oracle:
		s.driver = newOracle(s)
	case slices.Contains(Baselines(), policy):
		s.driver = newBaseline(s, policy)
	default:
		return Result{}, fmt.Errorf("unknown policy %q", policy)
	}
	for _, st := range s.streams {
		s.after(0, func() { s.issue(st) })
	}
	for s.running = len(s.streams); s.running > 0; {
		e := heap.Pop(&s.events).(event)
		s.now = e.at
		e.do()
		s.driver.step()
	}
	r := s.result(policy)
	if learned != nil {
		r.Jobs = learned.report()
	}
	return r, nil
}

// prepare builds the files and streams, and sizes the cache and the link.
func (s *sim) prepare() error {
	reads := slices.Clone(s.trace.Reads)
	slices.SortStableFunc(reads, func(a, b Read) int { return cmp.Compare(a.Time, b.Time) })
	if err := s.tree.build(reads, s.trace.Unread); err != nil {
		return err
	}
	streams, jobs := map[int]*stream{}, map[int]*job{}
	touched := make([]bool, len(s.tree.blocks))
	var distinct, demand int64
	var uses int32
	for _, rd := range reads {
		f := s.tree.files[cleanPath(rd.File)]
		rd.Length = min(rd.Length, f.size-rd.Offset)
		if rd.Length <= 0 || rd.Offset < 0 {
			continue
		}
		r := row{Read: rd, file: f, first: f.blockAt(rd.Offset), last: f.blockAt(rd.Offset + rd.Length - 1), use: uses}
		uses += r.last - r.first + 1
		for b := r.first; b <= r.last; b++ {
			if !touched[b] {
				touched[b], distinct = true, distinct+int64(s.tree.blocks[b].size)
			}
		}
		demand += rd.Length
		j := jobs[rd.Stream/streamsPerJob]
		if j == nil {
			j = &job{first: rd.Time}
			jobs[rd.Stream/streamsPerJob], s.jobs = j, append(s.jobs, j)
		}
		if streams[rd.Stream] == nil {
			streams[rd.Stream] = &stream{id: rd.Stream, job: j}
			s.streams = append(s.streams, streams[rd.Stream])
		}
		streams[rd.Stream].rows, s.rows = append(streams[rd.Stream].rows, r), append(s.rows, r)
	}
	if len(s.rows) == 0 {
		return errors.New("the trace has no reads")
	}
	s.now = s.rows[0].Time
	span := max(s.rows[len(s.rows)-1].Time-s.now, time.Millisecond)
	s.cache = cache{blocks: s.tree.blocks, capacity: int64(s.setting.Cache * float64(distinct))}
	s.link = link{sim: s, rate: s.setting.Link * max(0.1, 1-s.setting.Cache) * float64(demand) / span.Seconds()}
	return nil
}

// issue starts a stream's next read once it is due.
func (s *sim) issue(st *stream) {
	if len(st.rows) == 0 {
		s.running--
		return
	}
	r := &st.rows[0]
	if wait := r.Time + st.job.delay - s.trace.Lead - s.now; wait > 0 {
		s.after(wait, func() { s.issue(st) })
		return
	}
	st.issued, st.late = s.now, true
	for b := r.first; b <= r.last; b++ {
		st.late = st.late && (s.tree.blocks[b].cached || s.tree.blocks[b].fetching)
		s.cache.touch(b, r.Offset <= s.tree.blocks[b].off)
		if s.link.fetch(b, demand, func() { s.arrived(st) }) {
			st.waiting++
		}
	}
	s.driver.read(st, r, st.waiting > 0)
	if st.waiting == 0 {
		s.complete(st)
	}
}

func (s *sim) arrived(st *stream) {
	st.waiting--
	if st.waiting == 0 {
		s.complete(st)
	}
}

func (s *sim) complete(st *stream) {
	r, j, waited := &st.rows[0], st.job, s.now-st.issued
	late := max(0, s.now-r.Time-j.delay)
	j.delay, j.last = j.delay+late, max(j.last, r.Time)
	if r.Time == j.first {
		j.firstDelay += late
	}
	s.waits = append(s.waits, waited)
	if len(s.waits) > len(s.rows)/2 {
		s.warmReads++
		if waited == 0 {
			s.warm++
		}
	}
	s.driver.done(st, r, waited)
	st.rows = st.rows[1:]
	s.after(0, func() { s.issue(st) })
}

func (s *sim) result(policy Policy) Result {
	r := Result{Policy: policy, WANBytes: s.link.bytes, CacheBytes: s.cache.capacity, LinkRate: int64(s.link.rate)}
	var span time.Duration
	for _, j := range s.jobs {
		span, r.Stall = span+j.last-j.first, r.Stall+j.delay-j.firstDelay
	}
	slices.Sort(s.waits)
	hits, _ := slices.BinarySearch(s.waits, 1)
	r.AU, r.P99 = float64(span+1)/float64(span+r.Stall+1), s.waits[len(s.waits)*99/100]
	r.HitRatio = float64(hits) / float64(len(s.waits))
	r.WarmHitRatio = float64(s.warm) / float64(s.warmReads)
	return r
}

type event struct {
	at  time.Duration
	seq int
	do  func()
}

// events is a heap; ties go by order of arrival.
type events struct {
	heap []event
	seq  int
}

func (q *events) Len() int      { return len(q.heap) }
func (q *events) Swap(i, j int) { q.heap[i], q.heap[j] = q.heap[j], q.heap[i] }
func (q *events) Push(e any)    { q.heap = append(q.heap, e.(event)) }

func (q *events) Less(i, j int) bool {
	a, b := &q.heap[i], &q.heap[j]
	return a.at < b.at || a.at == b.at && a.seq < b.seq
}

func (q *events) Pop() any {
	e := q.heap[len(q.heap)-1]
	q.heap = q.heap[:len(q.heap)-1]
	return e
}

func (s *sim) after(d time.Duration, do func()) {
	s.events.seq++
	heap.Push(&s.events, event{s.now + d, s.events.seq, do})
}
