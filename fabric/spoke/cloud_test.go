package spoke_test

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/internal/base/testenv"
)

// The memory of the recipes' nodes, and the settings that follow from it for a spoke.
const recipeMemory = 16 << 30

var recipeSpoke = spoke.Config{ReadAhead: 2 << 30, Prefetch: 2 << 30, UploadWindow: 2 << 30}

// cloudJob writes or reads files at the same time, each at up to 2 GB/s.
type cloudJob struct {
	name  string
	link  string
	files int
	mib   int64 // of all files
	write bool
	least float64 // the steady rate, in GB/s
}

// TestSpeedOnACloudsBucket prints a table of docs/benchmarks/links.md (`make cloud`). Computing takes no simulated time.
func TestSpeedOnACloudsBucket(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("it moves gigabytes, which -short leaves out; run 'make cloud'")
	}
	const near, far = "1ms,100gbit", "60ms,10gbit"
	for _, job := range []cloudJob{
		{"save", near, 8, 4096, true, 3},
		{"stream", near, 1, 4096, false, 1.5},
		{"streams", near, 8, 6144, false, 2.5}, // the memory of one hub node limits it,
		{"far-save", far, 1, 3072, true, 1.05},
		{"far-stream", far, 1, 4096, false, 1.05},
	} {
		t.Run(job.name, func(t *testing.T) { synctest.Test(t, job.check) })
	}
}

func (job cloudJob) check(t *testing.T) {
	h := local.NewCloudHub(t, recipeMemory)
	h.Journal.KeepFree = 1 << 30
	h.KeepPacksOnDisk()
	cache := int64(128 << 20)
	if !job.write {
		cache = 100 << 30
		h.Bucket.Cloud = local.Cloud{}
		job.run(t, h.Beside("writer", spoke.Config{}), true)
		h.Bucket.Cloud = local.S3
	}
	s := h.Shaped("node", recipeSpoke, local.ParseShape(t, job.link), cache)
	time.Sleep(10 * time.Second)
	h.Bucket.TakeRequests()
	began, stopWatching := time.Now(), job.watchLink(s)
	var times []time.Time
	if job.write {
		h.Bucket.Stored = job.recordInto(&times)
		job.run(t, s, true)
	} else {
		times = job.run(t, s, false)
	}
	gb := float64(job.mib<<20) / 1e9
	whole := gb / time.Since(began).Seconds()
	// Either end alone can look faster than the path, while it works off what has gathered before it.
	steady := min(job.steadyRate(times), job.steadyRate(stopWatching()))
	gets, puts := h.Bucket.TakeRequests()
	requests := gets
	if job.write {
		requests = puts
	}
	t.Logf("%s, %d MiB over %s: steady %.2f GB/s, from start to end %.2f; %.0f requests per GB with %.2f of the bytes, at most %d at once",
		job.name, job.mib, job.link, steady, whole, float64(requests.Count)/gb, float64(requests.Bytes)/1e9/gb, requests.Peak)
	if steady < job.least {
		t.Errorf("want a steady %.2f GB/s", job.least)
	}
}

// steadyRate returns GB/s, given when each MiB has passed. Windows grow during the first two fifths, and in the last tenth
// some files have ended.
func (job cloudJob) steadyRate(times []time.Time) float64 {
	return float64(job.mib<<20) / 1e9 / 2 / times[job.mib*9/10].Sub(times[job.mib*4/10]).Seconds()
}

// watchLink records when each MiB crosses a spoke's link, until stop is called.
func (job cloudJob) watchLink(s *local.Spoke) (stop func() []time.Time) {
	var times []time.Time
	record, ended := job.recordInto(&times), make(chan struct{})
	go func() {
		for last := int64(0); ; {
			select {
			case ended <- struct{}{}:
				return
			case <-time.After(5 * time.Millisecond):
			}
			moved := max(s.Traffic().Received, s.Traffic().Sent)
			record(int(moved - last))
			last = moved
		}
	}()
	return func() []time.Time {
		<-ended
		return times
	}
}

// recordInto returns a function that counts bytes, and appends the time for each MiB of them.
func (cloudJob) recordInto(times *[]time.Time) func(bytes int) {
	var mu sync.Mutex
	var sum int
	return func(bytes int) {
		mu.Lock()
		defer mu.Unlock()
		sum += bytes
		*times = append(*times, slices.Repeat([]time.Time{time.Now()}, sum>>20-len(*times))...)
	}
}

// run returns when each MiB was written or read.
func (job cloudJob) run(t *testing.T, s *local.Spoke, write bool) (times []time.Time) {
	fs, ctx, record := s.Portal("main").As(fabric.Root()), t.Context(), job.recordInto(&times)
	var wg sync.WaitGroup
	for i := range job.files {
		var f fabric.File
		if write {
			f = must[fabric.File](t)(fs.Open(ctx, makeFile(t, fs, fmt.Sprint(i), ""), fabric.OpenWrite))
		} else {
			f = must[fabric.File](t)(fs.Open(ctx, resolve(t, fs, fmt.Sprint(i)), fabric.OpenRead))
		}
		wg.Go(func() {
			buf, noise := make([]byte, 1<<20), rand.NewChaCha8([32]byte{byte(i)})
			var err error
			for off := int64(0); off < job.mib<<20/int64(job.files) && err == nil; off += int64(len(buf)) {
				mark := uint64(off) + uint64(i)
				if write {
					noise.Read(buf)
					binary.BigEndian.PutUint64(buf, mark)
					_, _, err = f.WriteAt(ctx, buf, off)
				} else {
					_, err = f.ReadAt(ctx, buf, off)
				}
				if err == nil && binary.BigEndian.Uint64(buf) != mark {
					err = fmt.Errorf("wrong bytes at %d", off)
				}
				record(len(buf))
				time.Sleep(time.Duration(len(buf)) * time.Second / 2e9)
			}
			if err := cmp.Or(err, f.Sync(ctx), f.Close(ctx)); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	return times
}
