package train

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/testbed"
	"github.com/spokefs/spokefs/e2e/harness"
)

var (
	fullPython = flag.String("loaders", "", "run all loaders with this Python; at full size unless -short is set")
	framework  = flag.String("framework", "", "run the jobs of 'tensorflow' or 'jax' instead, which that Python must have")
	samples    = flag.Int("samples", 2048, "samples in a data set of full size")
	sampleSize = flag.Int("size", 110_000, "bytes in each of those samples")
	demand     = flag.Float64("rate", 14e6, "bytes per second that a job of full size wants")
	fullLink   = flag.String("link", "60ms,256mbit", "the link of a job of full size")
	jobOptions = flag.String("job", "", "options for benchmarks/loaders.py, such as '--seed=7 --workers=8 --ranks=4 --batch=32'")
	beside     = flag.String("beside", "local", "further runs of each job of full size: any of 'local,off'")
)

// objects is the kind of data set that is read through S3.
const objects = "objects"

// loaderJob is a job of benchmarks/loaders.py, and what it must reach.
type loaderJob struct {
	name    string
	wrapped bool    // it is started by 'spokefs run'
	cache   float64 // as a share of the data set
	hits    []float64
	bytes   float64 // the most that may cross the link for each byte used
}

// hitRatio returns the share of a job's opens that did not wait. For a job that streams a few large files, that says
// little, so it returns the share of the bytes. A job that loads a model always waits for the link, the more often the
// faster its machine is, so there it returns the share of the bytes that prefetch had asked for first.
func (job loaderJob) hitRatio(r epochResult) float64 {
	switch _, order, _ := strings.Cut(job.name, "-"); order {
	case "sequential", "interleaved", "strided", "blocks", "stream", "submitted":
		return float64(r.read-r.waited) / float64(max(1, r.read))
	case "mmap", "pretrained", "read":
		return float64(r.predicted) / float64(max(1, r.read))
	}
	return r.hitRatio()
}

var (
	// Without what they test, these jobs have hit ratios of 0.65 or less with files, and 0.3 or less with one large file.
	shortJobs = []loaderJob{
		{"files-shuffle", false, 0.3, []float64{0, 0.8}, 1.5},
		{"files-plannedsplit", false, 0.3, []float64{0.85, 0.85}, 1.5},
		{"files-shuffledsplit", false, 0.3, []float64{0, 0.8}, 1.5},
		{"array-shuffle", true, 0.3, []float64{0.8}, 2.5},
		{"pread-once", false, 0.3, []float64{0, 0.55}, 3.5},
		{"array-shuffle", false, 2, []float64{0.45}, 1.3},
	}
	furtherJobs = []loaderJob{
		{"files-distributed", false, 0.3, []float64{0.8, 0.9}, 1.5},
		{"files-own", true, 0.3, []float64{0.8}, 1.5},
		{"files-resumed", false, 0.3, []float64{0.8}, 1},
		{"files-shuffle", true, 0.3, []float64{0.8, 0.8}, 1.5},
		{"files-split", false, 0.3, []float64{0, 0.78}, 1.5},
		{"files-split", true, 0.3, []float64{0.85, 0.85}, 1.5},
		{"files-seededsplit", false, 0.3, []float64{0.8, 0.9}, 1.5},
		{"files-manifest", false, 0.3, []float64{0, 0.78}, 1.5},
		{"files-manifest-retried", false, 0.3, []float64{0, 0, 0.78}, 1.5},
		{"objects-split", false, 0.3, []float64{0, 0.78}, 1.5},
		{"files-split-retried", false, 0.3, []float64{0, 0, 0.78}, 1.5},
		{"hdf5-shuffle-retried", false, 0.3, []float64{0, 0, 0.8}, 2},
		{"arrow-once-retried", false, 0.3, []float64{0, 0, 0.75}, 2.2},
		{"array-once", false, 0.3, []float64{0, 0.75}, 2.2},
		{"files-lightning", true, 0.3, []float64{0.8, 0.8}, 1.5},
		{"files-accelerate", true, 0.3, []float64{0.8, 0.8}, 1.5},
		{"files-trainer", true, 0.3, []float64{0.8, 0.8}, 1.5},
		{"objects-distributed", false, 0.3, []float64{0.8, 0.9}, 1.5},
		{"webdataset-stream", false, 0.3, []float64{0.3}, 1.5},
		{"hdf5-shuffle", false, 0.3, []float64{0, 0.8}, 2},
		{"hdf5-shuffle", true, 0.3, []float64{0.8, 0.8}, 2.5},
		{"hdf5-split", false, 0.3, []float64{0, 0.8}, 2},
		{"hdf5-manifest", false, 0.3, []float64{0, 0.35}, 2},
		{"lmdb-shuffledsplit", false, 0.3, []float64{0, 0.8}, 2},
		{"hdf5-split", true, 0.3, []float64{0.8, 0.8}, 2},
		{"lmdb-shuffle", false, 0.3, []float64{0, 0.8}, 2},
		{"lmdb-planned", false, 0.3, []float64{0.8, 0.8}, 2.5},
		{"arrow-once", false, 0.3, []float64{0, 0.75}, 2.2},
		{"arrow-once", true, 0.3, []float64{0.8, 0.8}, 3},
		{"hdf5-shuffle", false, 2, []float64{0.45}, 1.3},
		{"lmdb-shuffle", false, 2, []float64{0.45}, 1.3},
		{"arrow-once", false, 2, []float64{0.45}, 1.3},
		{"hdf5-sequential", false, 0.3, []float64{0.8, 0.8}, 1.2},
		{"hdf5-interleaved", false, 0.3, []float64{0.8}, 1.2},
		{"lmdb-sequential", false, 0.3, []float64{0.8}, 1.2},
		{"array-sequential", false, 0.3, []float64{0.8}, 1.2},
		{"array-interleaved", false, 0.3, []float64{0.8}, 1.2},
		{"hdf5-strided", false, 0.3, []float64{0.6}, 0.5}, // it reads a quarter of the samples
		{"lmdb-strided", false, 0.3, []float64{0.6}, 0.5},
		{"array-strided", false, 0.3, []float64{0.6}, 0.5},
		// Without prefetch, array-blocks reaches about 0.4, and the others below less than 0.1.
		{"hdf5-blocks", false, 0.3, []float64{0.25}, 1.5},
		{"array-blocks", false, 0.3, []float64{0.55}, 1.5},
		{"parquet-stream", false, 0.3, []float64{0.1}, 1.5},
		{"safetensors-mmap", false, 0.3, []float64{0.7}, 1.5},
		{"named-mmap", false, 0.3, []float64{0.7}, 1.5},
		{"sharded-pretrained", false, 2, []float64{0.7}, 1.5},
		{"torch-read", false, 0.3, []float64{0.7}, 1.5},
		{"torch-mmap", false, 0.3, []float64{0.7}, 1.5},
	}
	// These are jobs of benchmarks/frameworks.py. Those of TensorFlow read a quarter of the shards.
	frameworkJobs = map[string][]loaderJob{
		"tensorflow": {
			{"tfrecord-stream", false, 0.3, []float64{0.3}, 1.15 / 4},
			{"tfrecord-stream", false, 2, []float64{0.3}, 1.15 / 4},
			{"tfrecord-submitted", false, 0.3, []float64{0.6}, 1.15 / 4},
		},
		"jax": {{"orbax-read", false, 2, []float64{0}, 1.15}},
	}
)

// loaderBench runs jobs at cold spokes of one hub.
type loaderBench struct {
	hub           *testbed.Hub
	bin, python   string
	local         string // has a folder for each kind of data set
	link          string
	samples, size int
	// rate is the bytes per second that a job wants. With 0 it takes each step once prefetch has nothing left to do, so
	// that the results do not depend on the machine's speed.
	rate float64
}

// epochResult is what a job and its spoke measured in one epoch.
type epochResult struct {
	busy                 float64 // percent of the time
	seconds              float64
	opens, hits, fetched int64
	read, waited         int64 // bytes
	predicted            int64 // the bytes read that prefetch had asked for, in time or late
	reported             int64 // the bytes fetched according to 'spokefs jobs'
}

func (r epochResult) hitRatio() float64 { return float64(r.hits) / float64(max(1, r.opens)) }

func TestRealLoaders(t *testing.T) {
	needFUSE(t)
	b := &loaderBench{python: *fullPython, link: *fullLink, samples: *samples, size: *sampleSize, rate: *demand, local: t.TempDir()}
	jobs := append(shortJobs, furtherJobs...)
	if b.python == "" {
		b.python, jobs = torchPython(t), shortJobs
	}
	if *framework != "" {
		if jobs = frameworkJobs[*framework]; jobs == nil {
			t.Fatalf("-framework must be tensorflow or jax, got %q", *framework)
		}
	}
	if *fullPython == "" || testing.Short() {
		b.link, b.samples, b.size, b.rate = "5ms", 960, 80_000, 0
	}
	b.startHub(t)
	for _, job := range jobs {
		t.Run(fmt.Sprintf("%s,run=%v,cache=%v", job.name, job.wrapped, job.cache), func(t *testing.T) { b.check(t, job) })
	}
}

// startHub starts a hub that has the ballast, and ends with the test.
func (b *loaderBench) startHub(t *testing.T) {
	dir, err := os.MkdirTemp("", "load") // short, because sockets are created below it
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(dir)) })
	b.bin, err = harness.Binary()
	must(t, err)
	b.hub, err = testbed.StartHub(t.Context(), testbed.HubConfig{Binary: b.bin, Dir: dir})
	must(t, err)
	t.Cleanup(func() { must(t, b.hub.Stop()) })
	must(t, b.hub.Admin.Write(t.Context(), testbed.Portal, "ballast", io.LimitReader(rand.NewChaCha8([32]byte{}), ballast)))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// The smallest cache is too large for a data set that a test can afford, so a pinned file takes part of it.
const smallestCache, ballast = 64 << 20, 44 << 20

// coldSpoke starts a spoke that has the given room in its cache.
func (b *loaderBench) coldSpoke(t *testing.T, room int64, protocol, mode string) *testbed.Spoke {
	cfg := testbed.SpokeConfig{Link: b.link, Cache: room, Protocol: protocol, Mode: mode}
	if room < smallestCache {
		cfg.Cache += ballast
	}
	spoke, err := b.hub.StartSpoke(t.Context(), cfg)
	must(t, err)
	t.Cleanup(func() { must(t, spoke.Stop()) })
	if room < smallestCache {
		pin := exec.CommandContext(t.Context(), b.bin, "pin", testbed.Portal+":/ballast", "--socket", spoke.Socket)
		if out, err := pin.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	return spoke
}

func (b *loaderBench) check(t *testing.T, job loaderJob) {
	kind, _, _ := strings.Cut(job.name, "-")
	b.prepare(t, kind)
	used := float64(b.samples * b.size)
	protocol := "fuse"
	if kind == objects {
		protocol = "s3"
	}
	spoke := b.coldSpoke(t, int64(job.cache*used), protocol, "")
	for i, r := range b.run(t, job, filepath.Join(spoke.Address, kind), spoke) {
		t.Logf("epoch %d: %.1f s, AU %.0f, hit ratio %.2f, %.2f times the bytes used", i+1, r.seconds, r.busy, job.hitRatio(r), float64(r.fetched)/used)
		if job.hitRatio(r) < job.hits[i] || float64(r.fetched) > job.bytes*used {
			t.Errorf("want a hit ratio of at least %.2f, and at most %.2f times the bytes", job.hits[i], job.bytes)
		}
		if ratio := float64(r.reported) / float64(r.fetched); ratio < 0.85 || ratio > 1.15 {
			t.Errorf("'spokefs jobs' reports %.2f times the bytes that were fetched", ratio)
		}
	}
	if t.Failed() || b.rate > 0 {
		report, _ := exec.Command(b.bin, "jobs", "--socket", spoke.Socket).CombinedOutput()
		t.Logf("%s", report)
	}
	job.wrapped = false
	job.name = strings.Replace(job.name, "-submitted", "-stream", 1) // the runs to compare with take no plans
	if b.rate > 0 && strings.Contains(*beside, "off") {
		off := b.coldSpoke(t, int64(job.cache*used), protocol, "off")
		for i, r := range b.run(t, job, filepath.Join(off.Address, kind), off) {
			t.Logf("prefetch off, epoch %d: %.1f s, AU %.0f, hit ratio %.2f", i+1, r.seconds, r.busy, job.hitRatio(r))
		}
	}
	if kind == objects { // the local disk has no S3
		return
	}
	if b.rate > 0 && strings.Contains(*beside, "local") {
		job.hits = job.hits[:1]
		t.Logf("local disk: AU %.0f", b.run(t, job, filepath.Join(b.local, kind), nil)[0].busy)
	}
}

// script returns the command that makes or runs a job. It ends with the test or after ten minutes, as do its workers.
func (b *loaderBench) script(t *testing.T, wrapped bool, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	t.Cleanup(cancel)
	args = append(args, fmt.Sprint("--samples=", b.samples), fmt.Sprint("--size=", b.size))
	if b.rate > 0 {
		args = append(args, strings.Fields("--workers=4 "+*jobOptions)...)
	}
	script := "benchmarks/loaders.py"
	if *framework != "" {
		script = "benchmarks/frameworks.py"
	}
	args = append([]string{b.python, "-B", script}, args...)
	if wrapped {
		args = append([]string{b.bin, "run", "--"}, args...)
	}
	pkg, err := filepath.Abs("../../../deploy/python")
	must(t, err)
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir, cmd.Stderr, cmd.WaitDelay = pkg, t.Output(), time.Minute
	cmd.Env = append(os.Environ(), "PYTHONPATH="+pkg, "XDG_CACHE_HOME="+b.local, "OMP_NUM_THREADS=1", "HF_HUB_OFFLINE=1",
		"HF_DATASETS_DISABLE_PROGRESS_BARS=1", "HF_HUB_DISABLE_PROGRESS_BARS=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd
}

// prepare makes a data set and copies it to the hub, unless an earlier job has done so.
func (b *loaderBench) prepare(t *testing.T, kind string) {
	if _, err := os.Stat(filepath.Join(b.local, kind)); err == nil {
		return
	}
	must(t, b.script(t, false, "make", kind, filepath.Join(b.local, kind)).Run())
	var copies errgroup.Group
	copies.SetLimit(16)
	err := fs.WalkDir(os.DirFS(b.local), kind, func(name string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if e.IsDir() {
			return b.hub.Admin.MakeDir(t.Context(), testbed.Portal, "/"+name)
		}
		copies.Go(func() error {
			f, err := os.Open(filepath.Join(b.local, name))
			if err != nil {
				return err
			}
			defer f.Close()
			return b.hub.Admin.Write(t.Context(), testbed.Portal, name, f)
		})
		return nil
	})
	must(t, errors.Join(err, copies.Wait()))
}

// run runs a job on a folder, which is on the spoke's mount unless spoke is nil.
func (b *loaderBench) run(t *testing.T, job loaderJob, folder string, spoke *testbed.Spoke) (epochs []epochResult) {
	cmd := b.script(t, job.wrapped, "run", job.name, folder, fmt.Sprint("--epochs=", len(job.hits)), fmt.Sprint("--rate=", b.rate))
	if strings.HasPrefix(job.name, objects) {
		cmd.Env = append(cmd.Env, "S3_URL="+spoke.Address, "S3_BUCKET="+testbed.Portal,
			"S3_ACCESS="+b.hub.Key.Access, "S3_SECRET="+b.hub.Key.Secret)
	}
	in, err := cmd.StdinPipe()
	must(t, err)
	out, err := cmd.StdoutPipe()
	must(t, err)
	before := totals(t, spoke)
	must(t, cmd.Start())
	defer func() {
		if cmd.ProcessState == nil {
			cmd.Cancel()
			cmd.Wait()
		}
	}()
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if text, ended := strings.CutPrefix(lines.Text(), "epoch "); ended {
			now := totals(t, spoke)
			r := epochResult{opens: now.opens - before.opens, hits: now.hits - before.hits, fetched: now.fetched - before.fetched}
			r.predicted = now.predicted - before.predicted
			r.reported = now.reported - before.reported
			r.read, r.waited = now.read-before.read, now.waited-before.waited
			_, err := fmt.Sscan(text, &r.busy, &r.seconds)
			must(t, err)
			epochs = append(epochs, r)
			before = now
		} else if lines.Text() == "step" {
			awaitPrefetch(t, spoke)
		} else {
			continue
		}
		io.WriteString(in, "\n")
	}
	if err := cmd.Wait(); err != nil || len(epochs) != len(job.hits) {
		t.Fatalf("the job ended after %d epochs: %v", len(epochs), err)
	}
	return epochs
}

// totals returns a spoke's counters, or none for nil.
func totals(t *testing.T, spoke *testbed.Spoke) (r epochResult) {
	if spoke == nil {
		return r
	}
	status, err := spoke.Admin.Status(t.Context())
	must(t, err)
	reports, err := spoke.Admin.Jobs(t.Context())
	must(t, err)
	r.fetched = status.Wan.Raw
	for _, job := range reports[0].Jobs {
		r.opens += job.Opens
		r.hits += job.Hits
		r.reported += job.Fetched
		r.read += job.Read
		r.waited += job.WaitedBytes
		for _, model := range job.Models {
			r.predicted += model.Used + model.Late
		}
	}
	return r
}

// awaitPrefetch waits until prefetch has nothing in progress twice in a row, since it acts on reads after it has reported.
func awaitPrefetch(t *testing.T, spoke *testbed.Spoke) {
	deadline := time.Now().Add(2 * time.Minute)
	for quiet := 0; quiet < 2; {
		reports, err := spoke.Admin.Jobs(t.Context())
		must(t, err)
		if quiet++; reports[0].Pending > 0 {
			quiet = 0
			time.Sleep(10 * time.Millisecond)
		}
		if time.Now().After(deadline) {
			t.Fatalf("prefetch does not come to rest: %+v", reports[0])
		}
	}
}
