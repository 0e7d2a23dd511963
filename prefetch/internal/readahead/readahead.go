// Package readahead follows sequential readers. It tells streams apart by their offsets rather than by file
// handles, because NFS has none, and it tolerates requests that arrive out of order. Streams that meet become one, so a
// loader's workers, which take turns at the batches of a file, count as one reader.
package readahead

import (
	"math/bits"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

const (
	buckets = 64
	// MaxStrength is the Strength of a stream that has read 16 MiB or more.
	MaxStrength = 7

	firstWindow = 1 << 20
	minWindow   = 4 << 20 // of an established stream

	// A long stream advances by a step at a time, since each fetch costs CPU time at both ends and a request of the bucket.
	// It does so only where the limit leaves room, because the lead must not shrink while a step gathers.
	maxStep       = 4 << 20
	stepsPerLimit = 12
	// stepTime is how long a step lasts its reader at most. A slow stream would save little, and delay the others.
	stepTime = 250 * time.Millisecond
)

// stream is reads of one file that continue each other. It has read at most the bytes that it spans: run <= next-start.
type stream struct {
	ino         fabric.Ino
	start, next int64 // the offsets that its reads span
	block, end  int64 // the length and the end of the block that it is expected to read, or 0
	run         int64 // bytes read
	ahead       int64 // predicted up to here
	reads       int
	began, last fabric.Instant // the times of its first and its latest read
	recent      int64          // bytes read after since, which moves along
	since       fabric.Instant
	order       Order
}

// Order keeps the due times of a series of predictions rising. They are estimates, so a later part of a file could be due
// before an earlier one, and the reader would wait for the gap.
type Order struct{ last fabric.Instant }

// Next returns the due time of the next prediction, given its estimate.
func (o *Order) Next(due fabric.Instant) fabric.Instant {
	o.last = max(due, o.last+1)
	return o.last
}

// Table holds the streams. The zero value is empty.
type Table struct {
	buckets [buckets]bucket
}

// Read is one read of a file.
type Read struct {
	At             fabric.Instant
	Ino            fabric.Ino
	Off, Len, Size int64
	Indexed        bool // the file has an index, which tells the lengths of its parts
}

// Prediction is the range that a stream is expected to read, beyond what was predicted before. It may be empty.
type Prediction struct {
	From, To int64
	// Sequential reports whether the read continued a stream.
	Sequential bool
	// Strength is 0 for the first read of a file and grows with the length of the run, up to MaxStrength.
	Strength uint8
	// Step is how many bytes should be fetched together. It is 0 while the stream is short.
	Step int64
	// Order is that of the stream. It is valid until the next read.
	Order *Order
}

// Observe takes a read. latency is how long a fetch takes, and limit is the largest window in bytes.
func (t *Table) Observe(r Read, latency time.Duration, limit int64) Prediction {
	b := t.bucketOf(r.Ino)
	s := b.add(r)
	if s.reads == 2 && !r.Indexed || s.overran() {
		b.expectEnd(s)
	}
	p := Prediction{Sequential: s.reads > 2 || s.reads == 2 && !b.crowded(r), Order: &s.order}
	var window int64
	switch {
	case p.Sequential:
		p.Strength = uint8(min(MaxStrength, 1+bits.Len64(uint64(s.run>>19))))
		pace := s.pace(latency)
		p.Step = s.step(pace, limit)
		window = s.fitToBlock(s.window(pace, latency, p.Step)) + p.Step
	case r.Off == 0:
		window = max(firstWindow, min(4*r.Len, minWindow), r.Len)
	}
	window = min(window, limit)
	from, to := max(s.ahead, s.next), min(s.next+window, r.Size)
	if s.holes() > 0 { // slower readers have yet to fill them
		from = max(s.ahead, s.start, s.next-window)
	}
	if to > from && (to-from >= p.Step || to == r.Size) {
		p.From, p.To, s.ahead = from, to, to
	}
	return p
}

// Rewind makes the streams of a file predict their whole windows again at their next reads. After a failed fetch, a reader
// would otherwise wait for each read up to the end of its window.
func (t *Table) Rewind(ino fabric.Ino) {
	b := *t.bucketOf(ino)
	for i := range b {
		if s := &b[i]; s.ino == ino {
			s.ahead, s.order = min(s.ahead, s.next), Order{}
		}
	}
}

func (t *Table) bucketOf(ino fabric.Ino) *bucket {
	return &t.buckets[uint64(ino)*0x9e3779b97f4a7c15>>58]
}

// Expects reports whether a recent stream has predicted a part of a range, and has not left it far behind.
func (t *Table) Expects(r Read) bool {
	return slices.ContainsFunc(*t.bucketOf(r.Ino), func(s stream) bool {
		recent := s.ino == r.Ino && r.At.Sub(s.last) < maxPause
		return recent && r.Off < s.ahead && r.Off+r.Len > max(s.start, s.next-maxTolerance)
	})
}

// window grows with the run, but no further than the reader's own pace needs to hide the latency.
func (s *stream) window(pace float64, latency time.Duration, step int64) int64 {
	grown := s.run
	if s.start == 0 || s.run >= 2*firstWindow {
		grown = max(4*s.run, firstWindow)
	}
	return min(grown, max(minWindow, 2*step, int64(8*pace*latency.Seconds())))
}

// step is the least that is worth predicting. It is at most half of what the stream has read, which bounds the waste.
func (s *stream) step(pace float64, limit int64) int64 {
	if s.run < minWindow || s.end > 0 {
		return 0
	}
	return min(s.run/2, limit/stepsPerLimit, int64(pace*stepTime.Seconds()), maxStep)
}

const (
	// paceMemory is over how many latencies the recent pace is measured.
	paceMemory = 4
	// longRun is the length of a stream from which on its recent pace counts. Before, it is mostly that of a first burst.
	longRun = 64 << 20
)

// pace returns the reader's speed in bytes per second. The average lags behind a reader that speeds up as its window grows.
func (s *stream) pace(latency time.Duration) float64 {
	elapsed := s.last.Sub(s.since)
	if elapsed > paceMemory*latency {
		elapsed, s.recent = elapsed/2, s.recent/2
		s.since = s.last.Add(-elapsed)
	}
	average := float64(s.run) / (s.last.Sub(s.began) + latency).Seconds()
	if s.run < longRun {
		return average
	}
	return max(average, float64(s.recent)/(elapsed+latency).Seconds())
}
