package readahead

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

const request = 128 << 10

// Readers that share one file, as NFS clients with one user ID do, each get a window, though every pair of their
// requests arrives swapped.
func TestInterleavedStreamsOutOfOrder(t *testing.T) {
	const readers, apart = 8, 1 << 30
	var table Table
	var ahead [readers]int64
	for i := range int64(64) {
		for r := range int64(readers) {
			p := table.Observe(Read{Ino: 9, Off: r*apart + (i^1)*request, Len: request, Size: readers * apart}, 50*time.Millisecond, 16<<20)
			ahead[r] = max(ahead[r], p.To-r*apart-(i+1)*request)
		}
	}
	for r, n := range ahead {
		if n < 15<<20 {
			t.Errorf("reader %d is predicted %d bytes ahead, want the limit of 16 MiB", r, n)
		}
	}
}

// Each prediction costs a request, so a fast reader gets large ones early. A slow reader's would only delay other fetches.
func TestAStreamAdvancesInStepsThatFitItsPace(t *testing.T) {
	for name, c := range map[string]struct{ bytesPerSecond, least, most int64 }{
		"fast": {100 << 20, maxStep, 2 * maxStep},
		"slow": {1 << 20, request, 4 * request},
	} {
		var table Table
		var sizes []int64
		for off := int64(0); off < 64<<20; off += request {
			at := fabric.Instant(0).Add(time.Duration(off) * time.Second / time.Duration(c.bytesPerSecond))
			p := table.Observe(Read{At: at, Ino: 9, Off: off, Len: request, Size: 1 << 30}, 5*time.Millisecond, 256<<20)
			if off >= 16<<20 && p.To > p.From {
				sizes = append(sizes, p.To-p.From)
			}
		}
		if slices.Min(sizes) < c.least || slices.Max(sizes) > c.most {
			t.Errorf("a %s reader gets %d to %d bytes at a time", name, slices.Min(sizes), slices.Max(sizes))
		}
	}
}

func TestStridesPredictNothing(t *testing.T) {
	var table Table
	for i := range int64(100) {
		if p := table.Observe(Read{Ino: 9, Off: (i + 1) * 200 << 10, Len: 4096, Size: 1 << 30}, 50*time.Millisecond, 16<<20); p.To > p.From {
			t.Fatalf("read %d: predicted %+v", i, p)
		}
	}
}

func TestTheWindowFollowsAReaderThatSpeedsUp(t *testing.T) {
	const latency, read = 100 * time.Millisecond, 1 << 20
	var table Table
	var lead int64
	r := Read{Ino: 9, Len: read, Size: 1 << 40}
	for _, phase := range []struct {
		reads int
		pause time.Duration
	}{{100, 100 * time.Millisecond}, {1000, time.Millisecond}} {
		for range phase.reads {
			r.At, r.Off = r.At.Add(phase.pause), r.Off+read
			if p := table.Observe(r, latency, 1<<30); p.To > p.From {
				lead = p.To - r.Off
			}
		}
	}
	if perLatency := int64(100 * read); lead < 4*perLatency {
		t.Errorf("the window is %d MiB", lead>>20)
	}
}

// A loader that does not shuffle gives its workers consecutive batches, at most two to each.
func TestWorkersThatTakeTurnsAreOneStream(t *testing.T) {
	for _, sample := range []int64{4096, 30_000, 110_000} {
		for _, workers := range []int64{2, 6, 12, 32} {
			for _, batch := range []int64{3, 16, 100} {
				want := 0.97
				if workers*batch*sample > maxTolerance { // each batch is a stream of its own
					want = 0.8
				}
				if share := predictedShare(sample, workers, batch); share < want {
					t.Errorf("%d workers, batches of %d times %d bytes: %.2f were predicted", workers, batch, sample, share)
				}
			}
		}
	}
}

// predictedShare returns how many samples of such a loader were predicted, after the first rounds.
func predictedShare(sample, workers, batch int64) float64 {
	const first, rounds = 4, 40
	var table Table
	random := rand.New(rand.NewPCG(1, 2))
	predicted := make([]bool, rounds*workers*batch)
	done := make([]int64, workers)
	r := Read{Ino: 9, Len: sample, Size: int64(len(predicted)) * sample}
	hits := 0
	for slices.Min(done) < rounds*batch {
		w := random.Int64N(workers)
		round := done[w] / batch
		if round == rounds || round > slices.Min(done)/batch+1 {
			continue
		}
		n := (round*workers+w)*batch + done[w]%batch
		if done[w]++; round >= first && predicted[n] {
			hits++
		}
		r.At, r.Off = r.At.Add(time.Duration(sample)*50), n*sample // 20 MB/s
		p := table.Observe(r, 60*time.Millisecond, 16<<20)
		for i := p.From / sample; i*sample < p.To; i++ {
			predicted[i] = true
		}
	}
	return float64(hits) / float64((rounds-first)*workers*batch)
}

func TestRandomReadsPredictLittle(t *testing.T) {
	const samples, length = 2000, 110_000
	var table Table
	var predicted int64
	for i, n := range rand.New(rand.NewPCG(1, 2)).Perm(samples) {
		r := Read{At: fabric.Instant(i) * 5e6, Ino: 9, Off: int64(n) * length, Len: length, Size: samples * length}
		p := table.Observe(r, 60*time.Millisecond, 16<<20)
		predicted += p.To - p.From
	}
	if share := float64(predicted) / (samples * length); share > 0.05 {
		t.Errorf("%.2f of the file was predicted", share)
	}
}

func TestReadingBackwardsPredictsLittle(t *testing.T) {
	const block = 2 * request
	var table Table
	r := Read{Ino: 9, Len: request, Size: 1 << 30}
	for start := int64(100 * block); start > 0; start -= block {
		for r.Off = start; r.Off < start+block; r.Off += request {
			r.At = r.At.Add(time.Millisecond)
			if p := table.Observe(r, 50*time.Millisecond, 16<<20); p.To > start+2*block {
				t.Fatalf("the read at %d predicts up to %d", r.Off, p.To)
			}
		}
	}
}

func TestAStreamIsAsLongAsEarlierBlocks(t *testing.T) {
	for _, block := range []int64{1 << 20, 3 << 20, 16 << 20} {
		var table Table
		r := Read{Ino: 9, Len: request, Size: 1 << 40}
		// read returns how far the second and the furthest prediction reach.
		read := func(start, length int64) (second, furthest int64) {
			for r.Off = start; r.Off < start+length; r.Off += request {
				r.At = r.At.Add(time.Millisecond)
				furthest = max(furthest, table.Observe(r, 50*time.Millisecond, 16<<20).To-start)
				if r.Off == start+request {
					second = furthest
				}
			}
			return second, furthest
		}
		for i, n := range rand.New(rand.NewPCG(1, 2)).Perm(12) {
			if second, furthest := read(int64(n+1)<<30, block); i >= minBlocks && (second < min(block, minWindow) || furthest != block) {
				t.Errorf("block %d of %d bytes is predicted up to %d at once, and to %d in all", i, block, second, furthest)
			}
		}
		if _, furthest := read(100<<30, 3*block); furthest < 3*block+minWindow {
			t.Errorf("a stream of three times %d bytes is predicted only up to %d", block, furthest)
		}
	}
}
