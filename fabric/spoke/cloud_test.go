package spoke_test

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage"
)

// The memory of the recipes' nodes, and the settings that follow from it for a spoke.
const recipeMemory = 16 << 30

var recipeSpoke = spoke.Config{ReadAhead: 2 << 30, Prefetch: 2 << 30, UploadWindow: 2 << 30}

const nearLink, farLink = "1ms,100gbit", "60ms,10gbit"

// cloudJob writes or reads files at the same time, each at up to 2 GB/s.
type cloudJob struct {
	name   string
	link   string
	files  int
	mib    int64 // of all files
	path   cloudPath
	client cloudClient
	least  float64 // the steady rate, in GB/s
	most   float64 // requests per GB: a fifth more than release 0.5.0 made, or than full packs need
}

// cloudPath is the way that a job's bytes take.
type cloudPath int

const (
	saved cloudPath = iota
	fromPacks
	fromImport
	fromBucket // by direct reads
)

// cloudClient is how a front end's client goes through a file: its workers take the next part in turn.
type cloudClient struct {
	workers int
	part    int64
	call    int  // bytes of one read or write
	reopens bool // for each part
}

var (
	plainClient = cloudClient{workers: 1, part: 1 << 20, call: 1 << 20}
	// A page fault waits for the kernel's narrow window, and nothing else is read meanwhile.
	mappingClient = cloudClient{workers: 1, part: 1 << 20, call: 128 << 10}
	// Linux's client with a read-ahead of 16 MiB.
	nfsClient = cloudClient{workers: 16, part: 1 << 20, call: 1 << 20}
	// The AWS CLI and boto3 make ten ranged GETs at once.
	s3Client = cloudClient{workers: 10, part: 8 << 20, call: 256 << 10, reopens: true}
)

var cloudJobs = []cloudJob{
	{"save", nearLink, 8, 6144, saved, plainClient, 3, 76},
	{"stream", nearLink, 1, 4096, fromPacks, plainClient, 1.5, 80},
	{"streams", nearLink, 8, 6144, fromPacks, plainClient, 5, 102},
	{"mapped", nearLink, 1, 3072, fromPacks, mappingClient, 1.5, 85},
	{"nfs", nearLink, 1, 3072, fromPacks, nfsClient, 1.5, 84},
	{"s3", nearLink, 1, 3072, fromPacks, s3Client, 1.5, 172},
	{"imported", nearLink, 1, 3072, fromImport, plainClient, 1.5, 1144},
	{"direct", nearLink, 1, 3072, fromBucket, plainClient, 1.5, 374},
	{"far-save", farLink, 1, 3072, saved, plainClient, 1.05, 76},
	// Its reader gets the bytes in bursts of a GiB, so a shorter file would show where they fall and not the rate.
	{"far-stream", farLink, 1, 8192, fromPacks, plainClient, 1.05, 80},
}

// TestSpeedOnACloudsBucket prints a table of docs/internals/measurements.md (`make cloud`). Computing takes no simulated time.
func TestSpeedOnACloudsBucket(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("it moves gigabytes, which -short leaves out; run 'make cloud'")
	}
	for _, job := range cloudJobs {
		t.Run(job.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { job.check(t, job.prepare(t)) })
		})
	}
}

// A direct read has no hub that reports its wait for the bucket, and read-ahead must still widen until it hides that wait.
func TestDirectReadsUseManySlowConnections(t *testing.T) {
	testenv.Long(t)
	job := cloudJob{"direct", nearLink, 1, 512, fromBucket, plainClient, 0.2, 600}
	synctest.Test(t, func(t *testing.T) {
		h := job.prepare(t)
		h.Bucket.Cloud = local.S3.Slower(12)
		job.check(t, h)
	})
}

// prepare returns a hub that has the files that the job reads.
func (job cloudJob) prepare(t *testing.T) *local.Hub {
	h := local.NewCloudHub(t, recipeMemory)
	h.Journal.KeepFree = 1 << 30
	h.KeepPacksOnDisk()
	h.Bucket.Cloud = local.Cloud{}
	switch job.path {
	case fromPacks, fromBucket:
		writer := cloudJob{files: job.files, mib: job.mib, path: saved, client: plainClient}
		writer.run(t, h.Beside("writer", spoke.Config{}))
	case fromImport:
		h.ImportFrom(newMarkedObject(job.mib << 20))
		if err := h.Engine().StartImport(t.Context(), namespace.ImportSpec{Bucket: "b"}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
	}
	h.Bucket.Cloud = local.S3
	return h
}

func (job cloudJob) check(t *testing.T, h *local.Hub) {
	join, cache := h.Shaped, int64(100<<30)
	switch job.path {
	case saved:
		cache = 128 << 20
	case fromBucket:
		join = h.ShapedDirect
	}
	s := join(job.name, recipeSpoke, local.ParseShape(t, job.link), cache)
	time.Sleep(10 * time.Second)
	h.Bucket.TakeRequests()
	var stored []time.Time
	h.Bucket.Stored = job.recordInto(&stored)
	began, stopWatching := time.Now(), job.watchLink(s)
	times := job.run(t, s)
	gb := float64(job.mib<<20) / 1e9
	whole := gb / time.Since(began).Seconds()
	requests, puts := h.Bucket.TakeRequests()
	if job.path == saved {
		times, requests = stored, puts
	}
	// Either end alone can look faster than the path, while it works off what has gathered before it.
	steady := min(job.steadyRate(times), job.steadyRate(stopWatching()))
	perGB := float64(requests.Count) / gb
	t.Logf("%s, %d MiB over %s: steady %.2f GB/s, from start to end %.2f; %.0f requests per GB with %.2f of the bytes, at most %d at once",
		job.name, job.mib, job.link, steady, whole, perGB, float64(requests.Bytes)/1e9/gb, requests.Peak)
	if steady < job.least || perGB > job.most {
		t.Errorf("want a steady %.2f GB/s, with at most %.0f requests per GB", job.least, job.most)
	}
}

// steadyRate returns GB/s, given when each MiB has passed. Windows grow during the first two fifths, and in the last tenth
// some files have ended. Bytes pass in bursts, so the rate is the slope of a least-squares line through all that lies between.
func (job cloudJob) steadyRate(times []time.Time) float64 {
	steady := times[job.mib*4/10 : job.mib*9/10]
	var covariance, variance float64
	for i, at := range steady {
		mib := float64(i) - float64(len(steady)-1)/2
		covariance += mib * at.Sub(steady[0]).Seconds()
		variance += mib * mib
	}
	secondsPerMiB := covariance / variance
	return (1 << 20) / 1e9 / secondsPerMiB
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
func (job cloudJob) run(t *testing.T, s *local.Spoke) (times []time.Time) {
	fs, record := s.Portal("main").As(fabric.Root()), job.recordInto(&times)
	var wg sync.WaitGroup
	for i := range job.files {
		f := &cloudFile{cloudJob: job, fs: fs, number: i, mode: fabric.OpenRead, record: record}
		if job.path == saved {
			f.ino, f.mode = makeFile(t, fs, fmt.Sprint(i), ""), fabric.OpenWrite
		} else {
			f.ino = resolve(t, fs, fmt.Sprint(i))
		}
		wg.Go(func() {
			if err := f.transfer(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	return times
}

// cloudFile is one file of a running job. Each MiB of it begins with its offset plus the file's number.
type cloudFile struct {
	cloudJob
	fs     fabric.FS
	ino    fabric.Ino
	number int
	mode   fabric.OpenMode
	record func(bytes int)
	taken  atomic.Int64 // bytes of the parts that workers have begun
}

func (f *cloudFile) transfer(ctx context.Context) error {
	open, err := f.fs.Open(ctx, f.ino, f.mode)
	if err != nil {
		return err
	}
	var workers errgroup.Group
	for range f.client.workers {
		workers.Go(func() error { return f.work(ctx, open) })
	}
	return cmp.Or(workers.Wait(), open.Sync(ctx), open.Close(ctx))
}

// work moves parts until none is left.
func (f *cloudFile) work(ctx context.Context, open fabric.File) (err error) {
	buf, noise := make([]byte, f.client.call), rand.NewChaCha8([32]byte{byte(f.number)})
	for err == nil {
		end := f.taken.Add(f.client.part)
		if end > f.mib<<20/int64(f.files) {
			break
		}
		if f.client.reopens {
			if open, err = f.fs.Open(ctx, f.ino, f.mode); err != nil {
				break
			}
		}
		for off := end - f.client.part; off < end && err == nil; off += int64(len(buf)) {
			err = f.move(ctx, open, buf, off, noise)
			f.record(len(buf))
			time.Sleep(time.Duration(len(buf)*f.client.workers) * time.Second / 2e9)
		}
		if f.client.reopens {
			err = cmp.Or(err, open.Close(ctx))
		}
	}
	return err
}

func (f *cloudFile) move(ctx context.Context, open fabric.File, buf []byte, off int64, noise *rand.ChaCha8) error {
	mark := uint64(off) + uint64(f.number)
	if f.path == saved {
		noise.Read(buf)
		binary.BigEndian.PutUint64(buf, mark)
		_, _, err := open.WriteAt(ctx, buf, off)
		return err
	}
	if _, err := open.ReadAt(ctx, buf, off); err != nil {
		return err
	}
	if off%(1<<20) == 0 && binary.BigEndian.Uint64(buf) != mark {
		return fmt.Errorf("wrong bytes at %d", off)
	}
	return nil
}

// markedObject is a source whose only object has the name and the marks of a job's first file.
type markedObject struct {
	size  int64
	noise []byte // of each MiB
}

func newMarkedObject(size int64) markedObject {
	o := markedObject{size, make([]byte, 1<<20)}
	rand.NewChaCha8([32]byte{}).Read(o.noise)
	return o
}

func (o markedObject) List(_ context.Context, _, after string) ([]storage.SourceObject, bool, error) {
	if after != "" {
		return nil, false, nil
	}
	return []storage.SourceObject{{Key: "0", ETag: "1", Size: o.size}}, false, nil
}

func (o markedObject) Get(_ context.Context, _, _ string, off int64, p []byte) error {
	for len(p) > 0 {
		n := copy(p, o.noise[off%(1<<20):])
		if off%(1<<20) == 0 {
			copy(p, binary.BigEndian.AppendUint64(nil, uint64(off)))
		}
		p, off = p[n:], off+int64(n)
	}
	return nil
}
