package bench

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/testbed"
	"github.com/spokefs/spokefs/cmd/spokefs/bench/trainbench"
)

// release is a hub of one binary, on a MinIO of its own. Its nodes have default settings.
type release struct {
	transfers
	bed        *testbed.Hub
	sets       map[string]*trainbench.Dataset // that the hub has, by workload
	isBaseline bool
}

func (b *bench) withRelease(ctx context.Context, binary string, use func(*release) error) (err error) {
	dir, err := os.MkdirTemp(b.dir, "r")
	if err != nil {
		return err
	}
	r := &release{bench: b, sets: map[string]*trainbench.Dataset{}, isBaseline: binary != b.cfg.Binary}
	if r.store, err = b.startMinIO(ctx, os.Getenv("SPOKEFS_MINIO"), dir); err != nil {
		return err
	}
	defer r.store.stop()
	cfg := testbed.HubConfig{Binary: binary, Dir: dir, Bucket: r.store.hubBucket, Released: r.isBaseline}
	if r.bed, err = testbed.StartHub(ctx, cfg); err != nil {
		return err
	}
	return errors.Join(use(r), r.bed.Stop())
}

// provide returns a job at the run's scale, and its data set, which is then in the bucket and in no cache. The hub's cache
// can hold the share hubCache of it, or has its default size.
func (r *release) provide(ctx context.Context, w trainbench.Workload, hubCache float64) (trainbench.Job, *trainbench.Dataset, error) {
	scaled := &w.Files
	if w.Samples > 1 {
		scaled = &w.Samples
	}
	*scaled = max(int(float64(*scaled)*r.cfg.Scale), 8)
	job := trainbench.Job{Workload: w, Ranks: 1, Epochs: 1, Order: trainbench.Torch, Subset: 1}
	set := r.sets[w.Name]
	if set == nil {
		var err error
		if set, err = trainbench.NewDataset(w); err != nil {
			return job, nil, err
		}
		if err := r.copyIn(ctx, func(dir string) error { return writeUnsynced(ctx, set, dir) }); err != nil {
			return job, nil, err
		}
		r.sets[w.Name] = set
	}
	var size int64
	if hubCache > 0 {
		size = trainbench.CacheSize(set, hubCache)
	}
	return job, set, r.bed.RestartCold(ctx, size)
}

// copyIn calls write with a mount beside the hub, and waits until the hub has what was written.
func (r *release) copyIn(ctx context.Context, write func(dir string) error) error {
	n, err := r.bed.StartSpoke(ctx, testbed.SpokeConfig{Protocol: "fuse", Cache: trainbench.MinCache})
	if err != nil {
		return err
	}
	return errors.Join(write(n.Address), (&process{admin: n.Admin}).settled(ctx), n.Stop())
}

// writeUnsynced writes a data set as cp would. An fsync for each file would make the packs unusually small.
func writeUnsynced(ctx context.Context, set *trainbench.Dataset, dir string) error {
	return each(ctx, 4, len(set.Files), func(_ context.Context, _, i int) error {
		name := filepath.Join(dir, set.Name, set.Files[i].Path)
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			return err
		}
		data := make([]byte, set.Files[i].Size)
		_, err := set.Files[i].Reader().ReadAt(data, 0)
		return errors.Join(err, os.WriteFile(name, data, 0o644))
	})
}

// atSite starts cold nodes and runs work at each in turn. It returns the cost of the last run. work returns its bytes.
func (r *release) atSite(ctx context.Context, cfg testbed.SpokeConfig, work func(*testbed.Spoke) (int64, error)) (c byteCost, err error) {
	nodes, err := r.bed.StartSite(ctx, cfg)
	defer func() {
		for _, n := range slices.Backward(nodes) {
			err = errors.Join(err, n.Stop())
		}
	}()
	if err != nil {
		return c, err
	}
	last := nodes[len(nodes)-1]
	accounts := map[int]*float64{last.PID(): &c.spoke, r.bed.PID(): &c.hub, r.store.PID(): &c.bucket}
	for _, n := range nodes[:len(nodes)-1] {
		accounts[n.PID()] = &c.peer
		if _, err := work(n); err != nil {
			return c, err
		}
	}
	sample := func(sign float64) error {
		status, err := r.bed.Admin.Status(ctx)
		if err != nil {
			return err
		}
		c.gets += sign * float64(status.Bucket.Gets)
		written, err := diskWritesOf(last.PID())
		c.written += sign * written / 1e9
		for pid, account := range accounts {
			seconds, cpuErr := cpuOf(pid)
			*account += sign * seconds
			err = errors.Join(err, cpuErr)
		}
		return err
	}
	unix.Sync()
	if err := errors.Join(r.touchMemory(), sample(-1)); err != nil {
		return c, err
	}
	began := time.Now()
	bytes, err := work(last)
	c.seconds = time.Since(began).Seconds()
	err = errors.Join(err, sample(1))
	for _, total := range []*float64{&c.spoke, &c.peer, &c.hub, &c.bucket, &c.gets, &c.written, &c.seconds} {
		*total /= float64(bytes) / 1e9
	}
	return c, err
}

func (r *release) runJob(ctx context.Context, job trainbench.Job, set *trainbench.Dataset, cfg testbed.SpokeConfig) (byteCost, error) {
	var row trainbench.Row
	cost, err := r.atSite(ctx, cfg, func(n *testbed.Spoke) (bytes int64, err error) {
		row, err = job.Run(ctx, set, trainbench.SpokeTarget(job.Name, r.bed, n, cfg), trainbench.RunOptions{})
		job.Seed++ // a peer's cache must not be in the reader's order
		return int64(job.Epochs) * set.Bytes(), err
	})
	if job.RealRate {
		cost.epochs = row.Epochs
	}
	return cost, err
}

// realJob is three epochs of one accelerator, 60 ms from the hub.
type realJob struct {
	workload, protocol string
	hubCache           float64 // see provide
}

func (j realJob) measure(r *release, ctx context.Context) (byteCost, error) {
	w, err := trainbench.WorkloadNamed(j.workload)
	if err != nil {
		return byteCost{}, err
	}
	job, set, err := r.provide(ctx, w, j.hubCache)
	if err != nil {
		return byteCost{}, err
	}
	job.Epochs = 3
	spoke := testbed.SpokeConfig{Link: realLink, Cache: trainbench.CacheSize(set, trainCache), Protocol: j.protocol}
	return r.runJob(ctx, job, set, spoke)
}

// fileSet is files that are read once, shuffled and without a pause.
type fileSet trainbench.Workload

var (
	smallFileSet = fileSet{Name: "small", Format: trainbench.Whole, Suffix: ".jpeg", Files: 6000, Classes: 40, Samples: 1, Size: 110_000,
		Spread: 0.35, Workers: 8, Batch: 16, Step: time.Microsecond, Transfer: 1 << 20}
	largeFileSet = fileSet{Name: "large", Format: trainbench.Records, Suffix: ".dat", Files: 4, Samples: 256, Size: 1 << 20,
		Workers: 4, Batch: 16, Step: time.Microsecond, Transfer: 1 << 20}
)

func (s fileSet) readCold(r *release, ctx context.Context) (byteCost, error) {
	return s.read(ctx, r, testbed.SpokeConfig{})
}

// readDirectly leaves the baseline to read through the hub.
func (s fileSet) readDirectly(r *release, ctx context.Context) (byteCost, error) {
	return s.read(ctx, r, testbed.SpokeConfig{DirectReads: !r.isBaseline})
}

func (s fileSet) readFromPeer(r *release, ctx context.Context) (byteCost, error) {
	return s.read(ctx, r, testbed.SpokeConfig{Nodes: 2, OneOwner: true})
}

func (s fileSet) read(ctx context.Context, r *release, spoke testbed.SpokeConfig) (byteCost, error) {
	job, set, err := r.provide(ctx, trainbench.Workload(s), 0)
	if err != nil {
		return byteCost{}, err
	}
	spoke.Protocol = "fuse"
	return r.runJob(ctx, job, set, spoke)
}

// firstCheckpoint measures a new spoke's first checkpoint. The baseline has no direct writes.
func firstCheckpoint(content kind, direct bool) func(*release, context.Context) (byteCost, error) {
	return func(r *release, ctx context.Context) (byteCost, error) {
		files := r.payloads(content, checkpointWriters, checkpointShard)
		spoke := testbed.SpokeConfig{Protocol: "fuse", DirectWrites: direct && !r.isBaseline}
		return r.atSite(ctx, spoke, func(n *testbed.Spoke) (int64, error) {
			saved, err := save(ctx, n.Address, files)
			return saved.bytes, err
		})
	}
}
