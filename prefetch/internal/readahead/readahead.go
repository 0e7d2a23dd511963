// Package readahead follows sequential readers. It tells streams apart by their offsets rather than by file
// handles, because NFS has none, and it tolerates requests that arrive out of order.
package readahead

import (
	"math/bits"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

const (
	buckets = 64
	// PerFile is the number of streams that can be followed in one file.
	PerFile = 16
	// MaxStrength is the Strength of a stream that has read 16 MiB or more.
	MaxStrength = 7

	firstWindow  = 1 << 20
	minWindow    = 4 << 20 // of an established stream
	minTolerance = 256 << 10
	maxTolerance = 16 << 20
)

type stream struct {
	ino         fabric.Ino
	start, next int64 // the offsets that its reads span
	run         int64 // bytes read
	ahead       int64 // predicted up to here
	reads       int
	began, last fabric.Instant
	recent      int64 // bytes read after since, which moves along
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
	streams [buckets][PerFile]stream
}

// Read is one read of a file.
type Read struct {
	At             fabric.Instant
	Ino            fabric.Ino
	Off, Len, Size int64
}

// Prediction is the range that a stream is expected to read, beyond what was predicted before. It may be empty.
type Prediction struct {
	From, To int64
	// Sequential reports whether the read continued a stream.
	Sequential bool
	// Strength is 0 for the first read of a file and grows with the length of the run, up to MaxStrength.
	Strength uint8
	// Order is that of the stream. It is valid until the next read.
	Order *Order
}

// Observe takes a read. latency is how long a fetch takes, and limit is the largest window in bytes.
func (t *Table) Observe(r Read, latency time.Duration, limit int64) Prediction {
	s := t.find(r)
	end := r.Off + r.Len
	s.start, s.next, s.last = min(s.start, r.Off), max(s.next, end), r.At
	s.run, s.recent = s.run+r.Len, s.recent+r.Len
	s.reads++
	// A reader that skips more than a quarter of what it passes is striding, not streaming.
	dense := s.run*4 >= (s.next-s.start)*3
	p := Prediction{Sequential: s.reads > 1 && dense, Order: &s.order}
	var window int64
	switch {
	case p.Sequential:
		p.Strength = uint8(min(MaxStrength, 1+bits.Len64(uint64(s.run>>19))))
		window = s.window(latency)
	case s.reads == 1 && r.Off == 0:
		window = max(firstWindow, min(4*r.Len, minWindow), r.Len)
	}
	window = min(window, limit)
	from, to := max(s.ahead, s.next), min(s.next+window, r.Size)
	if to > from {
		p.From, p.To, s.ahead = from, to, to
	}
	return p
}

// window grows with the run, but no further than the reader's own pace needs to hide the latency.
func (s *stream) window(latency time.Duration) int64 {
	grown := s.run
	if s.start == 0 || s.run >= 2*firstWindow {
		grown = max(4*s.run, firstWindow)
	}
	return min(grown, max(minWindow, int64(8*s.pace(latency)*latency.Seconds())))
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

// find returns the stream that a read continues, or else starts one in place of the least recently used.
func (t *Table) find(r Read) *stream {
	bucket := &t.streams[uint64(r.Ino)*0x9e3779b97f4a7c15>>58]
	var best *stream
	oldest, nearest := &bucket[0], int64(0)
	for i := range bucket {
		s := &bucket[i]
		if s.last < oldest.last || s.ino == 0 {
			oldest = s
		}
		if s.ino != r.Ino {
			continue
		}
		gap := max(r.Off-s.next, s.next-r.Off)
		// A request may be behind the stream only if it fills a hole that a later request left.
		fits := r.Off >= s.next || r.Off < s.start || s.run+r.Len <= s.next-s.start
		if fits && gap <= min(max(minTolerance, 2*r.Len, s.run/2), maxTolerance) && (best == nil || gap < nearest) {
			best, nearest = s, gap
		}
	}
	if best == nil {
		best = oldest
		*best = stream{ino: r.Ino, start: r.Off, began: r.At, since: r.At}
	}
	return best
}
