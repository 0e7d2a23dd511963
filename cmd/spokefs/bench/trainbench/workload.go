package trainbench

import (
	"errors"
	"fmt"
	"time"
)

// Format is the layout of a data set's files, which decides how a loader reads them.
type Format string

// The formats.
const (
	Whole   Format = "whole"   // one sample per file, read from start to end
	NPZ     Format = "npz"     // one sample per zip file, whose directory is read first
	Records Format = "records" // many samples per file, streamed
	Tar     Format = "tar"     // many samples per tar file, streamed
)

func (f Format) streamed() bool { return f == Records || f == Tar }

// Workload is the shape of a data set and of the loader that reads it.
type Workload struct {
	Name    string  `json:"name"`
	Format  Format  `json:"format"`
	Suffix  string  `json:"suffix"`
	Files   int     `json:"files"`
	Classes int     `json:"classes"`          // directories; 0: all files are in the root
	Samples int     `json:"samples_per_file"` // 1 unless the format is streamed
	Size    int64   `json:"sample_bytes"`     // mean
	Spread  float64 `json:"size_spread"`      // standard deviation over mean

	Workers  int           `json:"workers"` // per rank
	Batch    int           `json:"batch"`   // samples per rank and step
	Step     time.Duration `json:"step_ns"` // compute time per batch
	Transfer int64         `json:"transfer_bytes"`
	// RealRate says that batch and step are those of a real accelerator, and that Files is meant for one.
	RealRate bool `json:"real_rate,omitempty"`
}

// workloads without RealRate hold about 450 MB and consume about 35 MB/s, so that one link suits them all. The
// MLPerf Storage ones keep the original's format, readers and spread of sizes.
var workloads = []Workload{
	{Name: "reference", Format: Whole, Suffix: ".jpg", Files: 4000, Classes: 40, Samples: 1, Size: 110_000, Spread: 0.35,
		Workers: 4, Batch: 16, Step: 50 * time.Millisecond, Transfer: 1 << 20},
	{Name: "unet3d", Format: NPZ, Suffix: ".npz", Files: 168, Samples: 1, Size: 2_700_000, Spread: 0.47,
		Workers: 4, Batch: 7, Step: 540 * time.Millisecond, Transfer: 1 << 20},
	{Name: "resnet50", Format: Records, Suffix: ".tfrecord", Files: 32, Samples: 120, Size: 114_660,
		Workers: 8, Batch: 40, Step: 130 * time.Millisecond, Transfer: 256 << 10},
	{Name: "cosmoflow", Format: Whole, Suffix: ".tfrecord", Files: 160, Samples: 1, Size: 2_828_486, Spread: 0.025,
		Workers: 4, Batch: 1, Step: 80 * time.Millisecond, Transfer: 1 << 20},
	{Name: "shards", Format: Tar, Suffix: ".tar", Files: 48, Samples: 80, Size: 110_000, Spread: 0.35,
		Workers: 4, Batch: 16, Step: 50 * time.Millisecond, Transfer: 1 << 20},
	{Name: "retinanet-b200", Format: Whole, Suffix: ".jpg", Files: 9000, Classes: 40, Samples: 1, Size: 322_957,
		Workers: 8, Batch: 24, Step: 47550 * time.Microsecond, Transfer: 1 << 20, RealRate: true},
	{Name: "resnet50-h100", Format: Records, Suffix: ".tfrecord", Files: 32, Samples: 1251, Size: 114_660,
		Workers: 8, Batch: 400, Step: 224 * time.Millisecond, Transfer: 256 << 10, RealRate: true},
}

// Demand returns the bytes per second that keep one accelerator busy.
func (w Workload) Demand() float64 { return float64(w.Batch) * float64(w.Size) / w.Step.Seconds() }

// WorkloadNamed returns a built-in workload.
func WorkloadNamed(name string) (Workload, error) {
	for _, w := range workloads {
		if w.Name == name {
			return w, nil
		}
	}
	return Workload{}, fmt.Errorf("unknown workload %q", name)
}

// Limits of a workload.
const (
	maxFiles      = 10_000_000
	maxSampleSize = 1 << 30
	maxWorkers    = 256
	maxRanks      = 64
)

func (w Workload) validate() error {
	return errors.Join(
		inRange("files", w.Files, 1, maxFiles),
		inRange("size", w.Size, 1, maxSampleSize),
		inRange("workers", w.Workers, 1, maxWorkers),
		inRange("batch", w.Batch, 1, 1<<20),
		inRange("step", w.Step, time.Microsecond, time.Minute),
	)
}

func inRange[T ~int | ~int64 | ~float64](name string, v, lo, hi T) error {
	if v >= lo && v <= hi {
		return nil
	}
	return fmt.Errorf("%s must be between %v and %v, got %v", name, lo, hi, v)
}
