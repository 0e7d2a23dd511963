// Package bottleneck finds out what limits a node's reads. Work queues up before the slowest part of a path, so it splits
// the time of each fetch among the parts, and names the one that has taken most.
package bottleneck

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// FarHub is the round-trip time from which a hub counts as far, so that the link may be the bottleneck.
const FarHub = 10 * time.Millisecond

// Part is a part of the path from the bucket to a reader.
type Part uint8

// The parts.
const (
	Hub Part = iota
	Bucket
	Link     // its rate, and limits on it
	Distance // one round trip for each fetch
	Peers
	CPU
	Disk
	parts
)

var names = [parts]struct{ key, text string }{
	Hub: {"hub", "the hub"}, Bucket: {"bucket", "the bucket"}, Link: {"link", "the link's rate"},
	Distance: {"distance", "the link's delay"}, Peers: {"peers", "the site's other nodes"},
	CPU: {"cpu", "the spoke's CPU"}, Disk: {"disk", "the spoke's disk"},
}

// String returns the part's key in reports.
func (p Part) String() string { return names[p].key }

// Times is the time spent in each part.
type Times [parts]time.Duration

// TimesOf is the inverse of Times.Map. It ignores unknown keys.
func TimesOf(m map[string]time.Duration) (t Times) {
	for p := range parts {
		t[p] = m[p.String()]
	}
	return t
}

// Map returns the times that are not zero, by key.
func (t Times) Map() map[string]time.Duration {
	m := map[string]time.Duration{}
	for p := range parts {
		if t[p] != 0 {
			m[p.String()] = t[p]
		}
	}
	return m
}

// Add returns t + u.
func (t Times) Add(u Times) Times {
	for p := range t {
		t[p] += u[p]
	}
	return t
}

// Sub returns t - u. That is right even if a running total has wrapped around in between.
func (t Times) Sub(u Times) Times {
	for p := range t {
		t[p] -= u[p]
	}
	return t
}

func (t Times) sum() (sum time.Duration) {
	for _, d := range t {
		sum += d
	}
	return sum
}

// Limit returns the part that limits the reads, or false if there were none. Round trips count half: prefetch keeps less
// than two of them in flight, so a queue never takes as long as they do.
func (t Times) Limit() (Part, bool) {
	t[Distance] /= 2
	longest := slices.Max(t[:])
	return Part(slices.Index(t[:], longest)), longest > 0
}

// String names the limit and each part's share of the time, or is empty if there were no reads.
func (t Times) String() string {
	limit, ok := t.Limit()
	if !ok {
		return ""
	}
	var large []Part
	for p := range parts {
		if t[p] > t.sum()/100 {
			large = append(large, p)
		}
	}
	slices.SortStableFunc(large, func(a, b Part) int { return cmp.Compare(t[b], t[a]) })
	var shares []string
	for _, p := range large {
		shares = append(shares, fmt.Sprintf("%v %.0f %%", p, 100*t[p].Seconds()/t.sum().Seconds()))
	}
	return fmt.Sprintf("%s (time of reads: %s)", names[limit].text, strings.Join(shares, ", "))
}
