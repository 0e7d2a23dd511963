package sim

import (
	"os"
	"slices"
	"strconv"
	"testing"

	"github.com/spokefs/spokefs/internal/testenv"
)

// kept are seeds that found something; docs/internals/correctness.md says what.
var kept = []uint64{
	1,     // a read, its recall and a kernel's invalidation waited for each other
	5,     // a journal in pieces after a power loss; a replay that published over another's change
	46,    // a spoke that did not end while the hub was away
	2090,  // a recall that met a file just being parked
	2097,  // a new session that waited for its own recall
	1202,  // an fsync that succeeded after what it was for had been parked
	376,   // a lookup with a name from before a removal, and attributes from after it
	104,   // two Connects of one node at once: a session that renewed, and whose commands were fenced
	7451,  // an fsync from the journal while a publish of a lost session was being refused
	8219,  // a node whose Connects were not answered for a lease under a new leader never came back
	6313,  // a read that waited at the hub while a recall of W, ahead of its grant, waited for the kernel
	17150, // a session lost during the replay ended the start for good
	893,   // a page of a listing arrived while the lease had lapsed, and its names were cached as absent
	431,   // a new session waited for the kernel, the kernel for a read, the read for the session
	844,   // an fsync that began in one session and succeeded in the next
}

// keptWithLocks are such seeds in which clients use locks.
var keptWithLocks = []uint64{
	16, // a delayed list of waiters replaced a newer one, and a waiter was never told of its turn
}

// hasLocks reports whether a seed's clients also keep a ledger under a lock. Those in kept found their faults without.
func hasLocks(seed uint64) bool { return seed%2 == 0 && !slices.Contains(kept, seed) }

// number reads a number from the environment.
func number(name string) (n uint64, ok bool) {
	n, err := strconv.ParseUint(os.Getenv(name), 10, 64)
	return n, err == nil
}

// TestSim runs the seeds that found something and some more. SPOKEFS_SEED replays one, SPOKEFS_SEEDS says
// how many, SPOKEFS_FIRST from which on; SPOKEFS_TRACE prints all that happens. It ends with the first seed
// that fails, unless SPOKEFS_ALL is set.
func TestSim(t *testing.T) {
	testenv.Long(t)
	var seeds []uint64
	if one, ok := number("SPOKEFS_SEED"); ok {
		seeds = []uint64{one}
	} else {
		first, _ := number("SPOKEFS_FIRST")
		n, ok := number("SPOKEFS_SEEDS")
		switch {
		case !ok && testing.Short():
			n = 10
		case !ok:
			first, n, seeds = quickSeeds, 60-quickSeeds, slices.Concat(kept, keptWithLocks)
		}
		for s := range n {
			seeds = append(seeds, first+s)
		}
	}
	runSeeds(t, seeds)
}

// quickSeeds is how many seeds the quick tests run. TestSim goes on from there.
const quickSeeds = 10

func TestFirstSeeds(t *testing.T) {
	var seeds []uint64
	for seed := range uint64(quickSeeds) {
		seeds = append(seeds, seed)
	}
	runSeeds(t, seeds)
}

func runSeeds(t *testing.T, seeds []uint64) {
	sum := outcome{}
	for _, seed := range seeds {
		t.Logf("seed %d", seed) // for who sees a panic
		o := run(t, seed)
		if len(seeds) == 1 {
			t.Logf("seed %d hash %016x: %d steps, %d operations, %d without outcome; %+v", seed, o.hash, o.steps, o.ops, o.open, o.faults)
		}
		for _, x := range o.wrong {
			t.Errorf("seed %d: %s", seed, x)
		}
		if t.Failed() && os.Getenv("SPOKEFS_ALL") == "" {
			return
		}
		sum.steps += o.steps
		sum.ops += o.ops
		sum.open += o.open
		sum.locked += o.locked
	}
	t.Logf("%d seeds: %d steps, %d operations, %d without outcome, %d records under locks", len(seeds), sum.steps, sum.ops, sum.open, sum.locked)
	if len(seeds) >= 10 && (sum.ops < 50*len(seeds) || sum.open == 0 || sum.locked == 0) {
		t.Error("the seeds did nothing, or nothing happened to them")
	}
}

// TestReplay checks that every run of a seed has the same history, which a new source of chance in hub, spoke or simulation
// would break. Two timers for the same instant are such a source, because Go fires them in random order.
// The test needs a quiet machine: Go preempts a goroutine after 10 ms of real time, which can change the order of two goroutines.
func TestReplay(t *testing.T) {
	testenv.Long(t)
	if os.Getenv("SPOKEFS_REPLAY") == "" {
		t.Skip("needs a machine that is not overloaded: make sim")
	}
	for seed := range uint64(4) {
		first := run(t, seed).hash
		for i := range 7 {
			if hash := run(t, seed).hash; hash != first {
				t.Errorf("seed %d: run %d has the hash %016x, and the first had %016x", seed, i+2, hash, first)
			}
		}
	}
}
