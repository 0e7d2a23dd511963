package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/spokefs/spokefs/internal/bench/testbed"
	"github.com/spokefs/spokefs/internal/bench/trainbench"
)

const (
	trainLink  = "60ms,256mbit"
	realLink   = "60ms,2gbit" // for a job at the rate of a real accelerator
	trainCache = 0.3          // of the data set
)

// training is one run of the step "train": the reference job, with all data in one MinIO.
type training struct {
	*bench
	work  string // its directory
	job   trainbench.Job
	set   *trainbench.Dataset
	store *objectStore
	table *table
}

func (b *bench) train(ctx context.Context) (err error) {
	minio := os.Getenv("SPOKEFS_MINIO")
	if minio == "" {
		b.say("not measuring training: SPOKEFS_MINIO is not set")
		return nil
	}
	w, err := trainbench.WorkloadNamed("reference")
	if err != nil {
		return err
	}
	w.Files = max(48, int(float64(w.Files)*b.cfg.Scale))
	t := &training{bench: b, work: filepath.Join(b.dir, "train")}
	t.job = trainbench.Job{Workload: w, Ranks: 1, Epochs: 2, Order: trainbench.Torch, Seed: rand.Uint32N(1 << 20), Subset: 1}
	if t.set, err = trainbench.NewDataset(w); err != nil {
		return err
	}
	t.table = &table{
		title: fmt.Sprintf("Training: the reference job, %d files, link %s, data in MinIO, seed %d", w.Files, trainLink, t.job.Seed),
		heads: []string{"storage, order, cache", "AU %, epoch 1", "AU %, epoch 2",
			"hit ratio, epoch 2", "WAN MB, epoch 1", "WAN MB, epoch 2"},
	}
	b.report.tables = append(b.report.tables, t.table)
	if err := t.set.WriteTo(ctx, t.work, nil); err != nil {
		return err
	}
	local, err := t.job.Run(ctx, t.set, trainbench.DirTarget("local disk", t.work), trainbench.RunOptions{})
	if err != nil {
		return err
	}
	t.add(local.Name, local)
	if t.store, err = t.startMinIO(ctx, minio, t.work); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, t.store.server.kill()) }()
	return t.spokes(ctx)
}

func (t *training) add(name string, row trainbench.Row) {
	cells := []string{"", "", "–", "–", "–"}
	for i, e := range row.Epochs {
		cells[i] = number(100 * e.AU)
		if e.HitRatio != nil && i == 1 {
			cells[2] = number(*e.HitRatio)
		}
		if e.WANBytes != nil {
			cells[3+i] = number(float64(*e.WANBytes) / 1e6)
		}
	}
	t.table.add(name, cells...)
	t.say("training: %s: %q", name, cells)
}

// trainCase is one row that a cold spoke runs.
type trainCase struct {
	protocol      string
	order         trainbench.Order
	cache, subset float64
	mode          string // empty: the default
}

var trainCases = []trainCase{
	{"fuse", trainbench.Torch, trainCache, 1, "off"},
	{"fuse", trainbench.Torch, trainCache, 1, ""},
	{"fuse", trainbench.Random, trainCache, 1, ""},
	{"fuse", trainbench.Random, 1.2, 1, ""},
	{"fuse", trainbench.Plan, trainCache, 1, ""},
	{"nfs", trainbench.Torch, trainCache, 1, ""},
	{"s3", trainbench.Torch, trainCache, 1, ""},
	{"fuse", trainbench.Random, 1.2, 0.3, "off"},
	{"fuse", trainbench.Random, 1.2, 0.3, "frugal"},
	{"fuse", trainbench.Random, 1.2, 0.3, "balanced"},
	{"fuse", trainbench.Random, 1.2, 0.3, "eager"},
}

func (c trainCase) String() string {
	name := fmt.Sprintf("spokefs %s, %s order, cache %.0f %%", c.protocol, c.order, 100*c.cache)
	if c.subset < 1 {
		name += fmt.Sprintf(", overlapping %.0f %% subsets", 100*c.subset)
	}
	if c.mode != "" {
		name += ", prefetch " + c.mode
	}
	return name
}

func (t *training) spokes(ctx context.Context) (err error) {
	hub, err := testbed.StartHub(ctx, testbed.HubConfig{Binary: t.cfg.Binary, Dir: t.work, Bucket: t.store.hubBucket})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, hub.Stop()) }()
	if err := trainbench.Load(ctx, hub, t.set, nil); err != nil {
		return err
	}
	var errs []error
	for _, c := range trainCases {
		job := t.job
		job.Order, job.Subset, job.Overlap = c.order, c.subset, 0.5
		spoke := testbed.SpokeConfig{
			Link: trainLink, Cache: trainbench.CacheSize(t.set, c.cache), Protocol: c.protocol, NoPrefetch: c.mode == "off", Mode: c.mode,
		}
		if row, err := trainbench.RunOnSpoke(ctx, job, t.set, hub, spoke, trainbench.RunOptions{}); err != nil {
			errs = append(errs, fmt.Errorf("%v: %w", c, err)) // the other rows are still worth having
		} else {
			t.add(c.String(), row)
		}
	}
	return errors.Join(errs...)
}
