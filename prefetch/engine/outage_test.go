package engine

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
)

// brokenSource fails while it is down, and otherwise records which blocks have arrived.
type brokenSource struct {
	recordingSource
	mu      sync.Mutex
	upAt    time.Time
	arrived map[Range]bool
}

func (s *brokenSource) Fetch(_ context.Context, _ bool, ranges []Range) (result Result, err error) {
	time.Sleep(60 * time.Millisecond)
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Now().Before(s.upAt) {
		return Result{}, fabric.Unavailable
	}
	for _, r := range ranges {
		for off := r.Off; off < r.Off+r.Len; off += blockSize {
			s.arrived[Range{Ino: r.Ino, Off: off}] = true
		}
		result.Bytes = append(result.Bytes, r.Len)
	}
	return result, nil
}

func (s *brokenSource) goDown(length time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.upAt = time.Now().Add(length)
}

// lookUp reports whether a block has arrived, and when the source is up.
func (s *brokenSource) lookUp(a *prefetch.Access) (arrived bool, upAt time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.arrived[Range{Ino: a.Ino, Off: a.Off}], s.upAt
}

// readAcrossAnOutage reads blocks, of which each miss takes a round trip and lasts until the source is up. The outage begins
// halfway. It returns the misses from then on.
func readAcrossAnOutage(t *testing.T, outage time.Duration, plan *prefetch.Plan, reads []prefetch.Access) (misses int) {
	source, began := &brokenSource{arrived: map[Range]bool{}}, time.Now()
	e := Start(Config{InFlight: 256 << 20, ReadAhead: 256 << 20}, Deps{
		Source: source, Slog: slog.New(slog.DiscardHandler), Now: func() fabric.Instant { return fabric.Instant(time.Since(began) + 1) },
	})
	defer e.Close()
	if plan != nil {
		if err := e.Submit(t.Context(), *plan); err != nil {
			t.Fatal(err)
		}
	}
	for i, a := range reads {
		if i == len(reads)/2 {
			source.goDown(outage)
			misses = 0
		}
		arrived, upAt := source.lookUp(&a)
		wait := time.Millisecond
		a.Hit = prefetch.Resident
		if !arrived {
			a.Hit, wait = prefetch.Miss, max(0, time.Until(upAt))+60*time.Millisecond
			misses++
		}
		e.Observe(&a)
		time.Sleep(wait)
	}
	return misses
}

func TestAStreamIsFetchedAheadAgainAfterAnOutage(t *testing.T) {
	reads := make([]prefetch.Access, 4096)
	for i := range reads {
		reads[i] = prefetch.Access{Stream: 1, Op: prefetch.Read, Ino: 7, Parent: 1, Off: int64(i) * blockSize, Len: blockSize, Size: 1 << 40}
	}
	for _, outage := range []time.Duration{3 * time.Second, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			if misses := readAcrossAnOutage(t, outage, nil, reads); misses > 30 {
				t.Errorf("%d reads missed after an outage of %v", misses, outage)
			}
		})
	}
}

func TestAPlanIsFetchedAheadAgainAfterAnOutage(t *testing.T) {
	plan, reads := prefetch.Plan{Job: "job", Root: 1}, make([]prefetch.Access, 20_000)
	for i := range reads {
		ino := fabric.Ino(100 + i)
		plan.Files = append(plan.Files, prefetch.PlanFile{Ino: ino, Parent: 1, Size: blockSize})
		reads[i] = prefetch.Access{Op: prefetch.Read, Ino: ino, Parent: 1, Len: blockSize, Size: blockSize}
	}
	for _, outage := range []time.Duration{3 * time.Second, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			if misses := readAcrossAnOutage(t, outage, &plan, reads); misses > 30 {
				t.Errorf("%d reads missed after an outage of %v", misses, outage)
			}
		})
	}
}
