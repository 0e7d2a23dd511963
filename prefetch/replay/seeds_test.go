package replay

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/internal/testenv"
)

// Each of these random workloads once made the planner loop without end, or lose to a simple cache.
var pastFailures = map[uint64]string{
	36:   "a blocked model must not fetch the same cached blocks again and again",
	52:   "a walk that comes round again is a job with epochs",
	71:   "a data set without a pattern keeps its share of the cache",
	111:  "files that come again soon are not epochs",
	27:   "files that come again late stay cached",
	157:  "recency is followed where it beats frequency",
	86:   "the visits of other jobs do not count for an order",
	9:    "an order is given up when the next phase matches it only by chance",
	50:   "a repeated order is found beside another job",
	83:   "visits before a data set was known teach its template",
	104:  "an order does not live on matches by chance",
	118:  "read-ahead gets room however many files are due",
	196:  "class folders that are read in order are one data set",
	43:   "a job that reads a small part of the files is not bet on",
	124:  "a moving window is not index order",
	2184: "a fixed part is kept beside the latest files",
	2083: "the early returns of a first pass do not decide what is kept",
	63:   "noise does not replace cached files",
	1068: "a job without a pattern may use the room for urgent fetches",
	1148: "a narrow moving window is not index order either",
	2104: "a moving window is not an epoch",
	2056: "nothing is guessed while files repeat",
	3132: "the first files of the next epoch are kept, and not fetched again",
	2119: "an epoch that left files out does not tell the next",
}

func TestPastFailuresEndAndKeepUpWithSimpleCaches(t *testing.T) {
	testenv.Long(t)
	const limit = 2 * time.Minute // a workload takes about a second
	for _, seed := range slices.Sorted(maps.Keys(pastFailures)) {
		trace, err := Generate(randomWorkload, seed, 1)
		if err != nil {
			t.Fatal(err)
		}
		var s Score
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			s, err = Evaluate(trace, central, Learned)
		}()
		about := pastFailures[seed] + ": " + trace.Name
		select {
		case <-ended:
		case <-time.After(limit):
			t.Fatalf("%s: planning has not ended after %v", about, limit)
		}
		if err != nil {
			t.Fatalf("%s: %v", about, err)
		}
		if s.Result.AU < 0.97*s.Best.AU || s.Result.WANBytes*100 > s.Best.WANBytes*115 {
			t.Errorf("%s: AU %.3f with %d bytes, against %.3f with %d of %s",
				about, s.Result.AU, s.Result.WANBytes, s.Best.AU, s.Best.WANBytes, s.Best.Policy)
		}
	}
}
