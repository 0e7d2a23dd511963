package engine

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
)

const blockSize = 128 << 10

// recordingSource records how far each file has been fetched.
type recordingSource struct {
	err error // fails every fetch

	mu      sync.Mutex
	fetches int
	reached map[fabric.Ino]int64
}

func (s *recordingSource) Fetch(_ context.Context, _ bool, ranges []Range) (result Result, err error) {
	if s.err == nil {
		time.Sleep(10 * time.Millisecond)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fetches++
	for _, r := range ranges {
		s.reached[r.Ino] = max(s.reached[r.Ino], r.Off+r.Len)
		result.Bytes = append(result.Bytes, r.Len)
	}
	return result, s.err
}

func (*recordingSource) Retain(Range, Retention) {}

func (*recordingSource) Prepare(context.Context, []Range) error { return nil }

func (*recordingSource) Cached(Range) bool { return false }

func (*recordingSource) TransitRoom() (bytes int64, peers bool) { return 0, false }

func (*recordingSource) DownloadLimits() (rate, bytes int64) { return math.MaxInt64, math.MaxInt64 }

func (*recordingSource) SliceLimits() (site, memory int64) { return 0, 0 }

func (*recordingSource) Space(int64) int64 { return 1 << 30 }

func (*recordingSource) List(context.Context, fabric.Ino, func(Entry) bool) error { return nil }

func (*recordingSource) ReadAt(context.Context, fabric.Ino, []byte, int64) (int, error) {
	return 0, fabric.Unavailable
}

type memoryStore struct{ data []byte }

func (s *memoryStore) Load() ([]byte, error) { return s.data, nil }

func (s *memoryStore) Save(data []byte) error {
	s.data = data
	return nil
}

// testEngine is an Engine with its source and its log, which may be read after Close.
type testEngine struct {
	*Engine
	source recordingSource
	log    strings.Builder
}

func start(t *testing.T, deps Deps) *testEngine {
	e := &testEngine{}
	e.source.reached = map[fabric.Ino]int64{}
	began := time.Now()
	deps.Source = &e.source
	deps.Now = func() fabric.Instant { return fabric.Instant(time.Since(began) + 1) }
	deps.Slog = slog.New(slog.NewTextHandler(&e.log, nil))
	e.Engine = Start(Config{InFlight: 64 << 20, ReadAhead: 8 << 20}, deps)
	t.Cleanup(e.Close)
	return e
}

// readBlocks reads the first blocks of the large file with inode 7.
func (e *testEngine) readBlocks(count int64) {
	for i := range count {
		e.Observe(&prefetch.Access{
			Stream: 1, Op: prefetch.Read, Ino: 7, Parent: 1, Off: i * blockSize, Len: blockSize, Size: 1 << 30, Hit: prefetch.Miss,
		})
		time.Sleep(20 * time.Millisecond)
	}
}

var testPlan = prefetch.Plan{Job: "job", Root: 1, Files: []prefetch.PlanFile{{Ino: 2, Size: blockSize}, {Ino: 3, Size: blockSize}}}

func TestASequentialReaderIsFetchedAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := start(t, Deps{})
		e.readBlocks(16)
		e.Close()
		if ahead := e.source.reached[7] - 16*blockSize; ahead <= 0 || ahead > 8<<20 {
			t.Errorf("fetched %d bytes ahead, with a limit of 8 MiB", ahead)
		}
	})
}

func TestAPlanIsFetchedBeforeAnyRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := start(t, Deps{})
		if err := e.Submit(t.Context(), testPlan); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		e.Close()
		if got := e.source.reached; got[2] != blockSize || got[3] != blockSize {
			t.Errorf("fetched %v", got)
		}
		if err := e.Submit(t.Context(), testPlan); !errors.Is(err, fabric.Unavailable) {
			t.Errorf("a plan after Close: %v", err)
		}
	})
}

func TestADeadLinkIsNotAskedInATightLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := start(t, Deps{})
		e.source.err = fabric.Unavailable
		if err := e.Submit(t.Context(), testPlan); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		e.Close()
		if e.source.fetches == 0 || e.source.fetches > 12 {
			t.Errorf("%d fetches of two files in five seconds", e.source.fetches)
		}
	})
}

func TestReadersDoNotWaitForBusyModels(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := start(t, Deps{})
		busy := make(chan struct{})
		e.post(func() { <-busy })
		synctest.Wait()
		for range maxPending + 5 {
			e.Observe(&prefetch.Access{Op: prefetch.Read, Ino: 7, Len: 1, Size: 1})
		}
		close(busy)
		if report, err := e.Report(t.Context()); err != nil || report.Lost != 5 {
			t.Errorf("lost %d accesses, want 5: %v", report.Lost, err)
		}
	})
}

func TestOnlyTheNamespacesOwnStateIsLoaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		saved := &memoryStore{}
		first := start(t, Deps{Store: saved, Namespace: 1, History: 1})
		first.readBlocks(4)
		first.Close()
		for name, deps := range map[string]Deps{
			"own":               {Store: saved, Namespace: 1, History: 1},
			"another namespace": {Store: saved, Namespace: 2, History: 1},
			"restored":          {Store: saved, Namespace: 1, History: 2},
			"truncated":         {Store: &memoryStore{saved.data[:len(saved.data)/2]}, Namespace: 1, History: 1},
		} {
			e := start(t, deps)
			e.Close()
			if ignored := strings.Contains(e.log.String(), "state ignored"); ignored == (name == "own") {
				t.Errorf("%s: the log is %q", name, &e.log)
			}
		}
	})
}

func TestTracesSeeEveryAccessAndAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := start(t, Deps{})
		var traces sync.WaitGroup
		for range maxTaps {
			traces.Go(func() {
				var offsets []int64
				_, err := e.Trace(t.Context(), func() {}, func(a *prefetch.Access) bool {
					offsets = append(offsets, a.Off)
					return len(offsets) < 2
				})
				if err != nil || !slices.Equal(offsets, []int64{0, blockSize}) {
					t.Errorf("traced %v: %v", offsets, err)
				}
			})
		}
		synctest.Wait()
		if _, err := e.Trace(t.Context(), nil, nil); !errors.Is(err, fabric.Unavailable) {
			t.Errorf("a trace beyond the limit: %v", err)
		}
		e.readBlocks(2)
		traces.Wait()
	})
}
