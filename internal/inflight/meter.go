package inflight

import (
	"math"
	"time"
)

// Meter measures a Path from the bytes on its sockets, which show a rise long before a large transfer ends. The zero value has
// measured nothing.
type Meter struct{ steady, bursts sliding }

// Flow is a Meter's result. Its rates are those of a Path.
type Flow struct {
	Rate float64
	// Burst is the rate over a small part of the period. Connections that wait for their windows still send each at the link's
	// speed, so it shows what more of them could reach. Buffers can make it too high.
	Burst  float64
	Rising bool // as for a Path
}

// BurstsPerPeriod is how many times shorter than a period the time of Flow.Burst is.
const BurstsPerPeriod = 16

// Add counts bytes. The period must be a few round trips, or the rate would be that of the sockets' buffers.
func (m *Meter) Add(now time.Duration, bytes int, period time.Duration) {
	m.steady.add(now, bytes, period)
	m.bursts.add(now, bytes, period/BurstsPerPeriod)
}

// Flow returns the present result.
func (m *Meter) Flow(now time.Duration) Flow {
	return Flow{Rate: m.steady.rateAt(now), Burst: m.bursts.rateAt(now), Rising: m.steady.risingAt(now)}
}

// sliding is a Path for which the bytes of the last period count as one transfer.
type sliding struct {
	Path
	marks []Transfer // within the last period, oldest first
	added time.Duration
}

const (
	// marksPerPeriod is in how many steps the period slides.
	marksPerPeriod = 32
	// decayTime stands for one slow transfer. A third of a rate thus outlasts a pause of ten seconds between two files.
	decayTime = 300 * time.Millisecond
)

func (s *sliding) rateAt(now time.Duration) float64 {
	steps := now/decayTime - s.added/decayTime
	if steps <= 0 {
		return s.rate
	}
	return s.rate * math.Pow(decay, float64(steps))
}

func (s *sliding) add(now time.Duration, bytes int, period time.Duration) {
	now = max(now, s.added) // callers read the clock before they take their turn
	s.rate, s.added = s.rateAt(now), now
	for len(s.marks) > 0 && now-s.marks[0].began > period {
		s.marks = s.marks[1:]
	}
	if len(s.marks) == 0 || now-s.marks[len(s.marks)-1].began >= period/marksPerPeriod {
		s.marks = append(s.marks, s.Begin(now))
	}
	s.delivered += int64(bytes)
	s.noteTransfer(now, period, float64(s.delivered-s.marks[0].delivered)/period.Seconds())
}
