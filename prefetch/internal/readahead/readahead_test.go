package readahead

import (
	"testing"
	"time"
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
