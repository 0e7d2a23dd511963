package replica

import (
	"context"
	"iter"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/spokefs/spokefs/fabric/hub/consensus"
	"github.com/spokefs/spokefs/storage"
)

const (
	shrunk   = 1 << 12 // how many bytes each byte of a body stands for
	packSize = 16 << 20
	packGap  = packSize * time.Second / 3e9
)

// cloudBucket takes 40 ms per request, and moves 90 MB/s on each connection. Every object is a pack.
type cloudBucket struct{ storage.Bucket }

func request(bytes int) error {
	time.Sleep(40*time.Millisecond + time.Duration(bytes)*shrunk*time.Second/90e6)
	return nil
}

// Size takes two requests, because a pack of the real size is also looked for in the replica.
func (cloudBucket) Size(context.Context, string) (int64, error) {
	request(0)
	return packSize / shrunk, request(0)
}

func (cloudBucket) Get(_ context.Context, _ string, _ int64, p []byte) error { return request(len(p)) }
func (cloudBucket) Put(_ context.Context, _ string, p []byte) error          { return request(len(p)) }

// busyGroup commits a pack after each packGap.
type busyGroup struct {
	Group
	began time.Time
}

func (g busyGroup) entry(i uint64) consensus.EntryID {
	return consensus.EntryID{Index: i, Appended: g.began.Add(time.Duration(i) * packGap).UnixNano()}
}

func (g busyGroup) Newest() (consensus.EntryID, error) {
	return g.entry(uint64(time.Since(g.began) / packGap)), nil
}

func (g busyGroup) Since(after consensus.EntryID) iter.Seq2[consensus.Entry, error] {
	return func(yield func(consensus.Entry, error) bool) {
		for i := after.Index + 1; yield(consensus.Entry{EntryID: g.entry(i), Commands: [][]byte{{0}}}, nil); i++ {
		}
	}
}

func (busyGroup) Leader() Leader                  { return Leader{} }
func (busyGroup) PacksOf([]byte) []storage.Object { return []storage.Object{{Size: packSize}} }

func TestCeilingOfTheCopy(t *testing.T) {
	for machine, keepsUp := range map[int64]bool{16 << 30: false, 512 << 30: true} {
		synctest.Test(t, func(t *testing.T) {
			g, c := busyGroup{began: time.Now()}, NewCopier(cloudBucket{}, cloudBucket{}, false, machine)
			c.unit /= shrunk
			c.memory = semaphore.NewWeighted(c.widest * c.unit)
			s := &Shipper{Replica: Replica{Plain: cloudBucket{}}, Copier: c, Group: g, Now: time.Now}
			s.setHead(Header{AsOf: g.began})
			var lag time.Duration
			for time.Since(g.began) < 40*time.Second {
				before, _ := s.AsOf()
				time.Sleep(time.Second) // as a leader does
				must(t, s.Ship(t.Context()))
				lag = time.Since(before)
			}
			rate := float64(c.Copied()) * shrunk / time.Since(g.began).Seconds() / 1e9
			if t.Logf("%d GiB: %.2f GB/s, and in the end at most %v behind", machine>>30, rate, lag); (lag < 5*time.Second) != keepsUp {
				t.Errorf("keeping up with 3 GB/s: want %v", keepsUp)
			}
		})
	}
}

func TestTheWidthSettlesOnASlowLink(t *testing.T) {
	for _, width := range []int64{1, maxWidth} {
		for range 5 {
			width = nextWidth(width, maxWidth, true, time.Duration(width*segmentPackBytes/100e6)*time.Second)
		}
		if width > 2 {
			t.Errorf("width %d at 100 MB/s", width)
		}
	}
}
