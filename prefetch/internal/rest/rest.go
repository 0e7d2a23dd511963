// Package rest has the rule for readers that no model predicts. Once the waits in a file, a directory or a tree have taken a
// quarter of the time that fetching its rest would take, the rest is fetched, if it fits into the cache.
//
// So a wrong bet costs the link at most four times what the reader has lost already. In directories and trees each suffix
// counts by itself, so a program that imports modules does not get the headers beside them.
//
// That is a good bet on code, but readers of data often take only a little. So among data it applies only to small files, and
// a large bet needs many misses.
package rest

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
)

const (
	// stake is the seconds of the link that each second of waiting pays for.
	stake = 4
	// minWaits is how many waits in a row any bet needs. Whoever takes one piece of one file waits for its name, its header
	// and its index too.
	minWaits = 4
	// minTreeWaits is higher, because a tree has to be listed first, and a listing recalls what other sites are writing.
	minTreeWaits = 16
	// Until a place with data has had minDataMisses, it is only being looked at. A job has so many within seconds.
	minDataMisses = 128
	// maxEarlyBytes bounds all bets on such places together, and a bet on such a data set.
	maxEarlyBytes = 2 << 20
	// maxPause is the time without a wait after which the count starts again.
	maxPause = 30 * time.Second

	// fileCharge and dirCharge are what the metadata of a file and the request for a listing count for, in bytes.
	fileCharge, dirCharge = 1 << 10, 8 << 10
)

// Terms are the state of the link and the cache.
type Terms struct {
	Rate float64 // of the link, in bytes per second
	Room int64   // the most bytes that fit into the cache
}

// Wait is one wait that has ended.
type Wait struct {
	End  fabric.Instant
	Took time.Duration
	// Minor is set if the wait is no sign of further reads. Only its time counts.
	Minor bool
	Data  bool // its file is not code
}

// Tally adds up the waits in one place. Waits that overlap count once. The zero value is ready.
type Tally struct {
	waited  time.Duration
	until   fabric.Instant // the end of the last wait
	data    bool           // the last wait was for data
	misses  int            // the waits that are not minor
	count   int            // the same, where those that overlap count once
	counted fabric.Instant // the end of the last wait that raised count
}

// Add takes a wait.
func (t *Tally) Add(w Wait) {
	if t.paused(w.End) {
		*t = Tally{}
	}
	t.waited += min(w.Took, w.End.Sub(t.until))
	t.until, t.data = w.End, w.Data
	if w.Minor {
		return
	}
	t.misses++
	if w.End.Sub(t.counted) >= w.Took {
		t.count++
		t.counted = w.End
	}
}

// early reports whether the waits may be those of somebody who only looks at some data.
func (t *Tally) early() bool { return t.data && t.misses < minDataMisses }

func (t *Tally) paused(now fabric.Instant) bool { return now.Sub(t.until) > maxPause }

// allowance returns the bytes that the waits pay for.
func (t *Tally) allowance(terms Terms) int64 {
	return min(int64(stake*t.waited.Seconds()*terms.Rate), terms.Room)
}

// Pays reports whether the waits justify the fetch of so many files and bytes.
func (t *Tally) Pays(files int, bytes int64, terms Terms) bool {
	if t.early() && bytes > maxEarlyBytes {
		return false
	}
	return t.count >= minWaits && bytes+int64(files)*fileCharge <= t.allowance(terms)
}
