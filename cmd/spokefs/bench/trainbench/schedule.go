package trainbench

import (
	"math"
	"math/rand/v2"
	"slices"

	"github.com/spokefs/spokefs/internal/randperm"
)

// Order is how a job shuffles its files in each epoch.
type Order string

// The orders.
const (
	Torch  Order = "torch"  // PyTorch's DistributedSampler
	Random Order = "random" // an unseeded shuffle
	Plan   Order = "plan"   // an unseeded shuffle that is submitted to the spoke
)

// orders returns the files that each rank reads, indexed by epoch and rank. rng supplies what is
// unseeded.
func (j Job) orders(d *Dataset, rng *rand.Rand) [][][]*File {
	// The first `size` files of pool are the epoch's subset.
	pool := slices.Clone(d.Files)
	size := max(1, int(math.Round(j.Subset*float64(len(pool)))))
	choice := rand.New(rand.NewPCG(uint64(j.Seed), 0)) // the same subsets in every row
	shuffle(choice, pool)
	out := make([][][]*File, j.Epochs)
	for epoch := range out {
		set := slices.SortedFunc(slices.Values(pool[:size]), func(a, b *File) int { return comparePaths(a.Path, b.Path) })
		var perm []int32
		if j.Order == Torch {
			perm = randperm.Perm(j.Seed+uint32(epoch), size)
		} else {
			for _, i := range rng.Perm(size) {
				perm = append(perm, int32(i))
			}
		}
		for rank := range j.Ranks {
			var files []*File
			for _, i := range randperm.Shard(perm, j.Ranks, rank) {
				files = append(files, set[i])
			}
			out[epoch] = append(out[epoch], files)
		}
		shuffle(choice, pool[:size])
		shuffle(choice, pool[size:])
		for i := range min(size-int(math.Round(j.Overlap*float64(size))), len(pool)-size) {
			pool[i], pool[size+i] = pool[size+i], pool[i]
		}
	}
	return out
}

func shuffle(rng *rand.Rand, files []*File) {
	rng.Shuffle(len(files), func(a, b int) { files[a], files[b] = files[b], files[a] })
}

// read is one read call. The file is opened on demand.
type read struct {
	file     *File
	off, len int64
	last     bool // close the file afterwards
}

// batch is the reads that one worker makes for one step.
type batch struct {
	worker int
	reads  []read
}

// batches splits one rank's files into batches, in the order in which the training loop takes them.
func (w Workload) batches(files []*File) []batch {
	if w.Format.streamed() {
		return w.streamedBatches(files)
	}
	var out []batch
	for samples := range slices.Chunk(files, w.Batch) {
		b := batch{worker: len(out) % w.Workers}
		for _, f := range samples {
			if w.Format == NPZ {
				// numpy.load checks the magic; zipfile then reads the end record, probes for a
				// ZIP64 locator and reads the directory.
				const magic, endRecord, locator = 6, 22, 20
				dir := f.headers[1].off
				b.reads = append(b.reads, read{file: f, len: magic}, read{file: f, off: f.Size - endRecord, len: endRecord},
					read{file: f, off: f.Size - endRecord - locator, len: locator}, read{file: f, off: dir, len: f.Size - endRecord - dir})
			}
			b.reads, _ = w.appendReads(b.reads, f, 0, f.Size)
		}
		out = append(out, b)
	}
	return out
}

// streamedBatches deals the files out to the workers, each of which streams its files through a
// buffer and cuts the samples into batches, as WebDataset and tf.data do.
func (w Workload) streamedBatches(files []*File) []batch {
	perWorker := make([][]batch, w.Workers)
	samples := make([]int, w.Workers)
	for i, f := range files {
		worker, pos := i%w.Workers, int64(0)
		for _, end := range f.ends {
			if samples[worker]%w.Batch == 0 {
				perWorker[worker] = append(perWorker[worker], batch{worker: worker})
			}
			b := &perWorker[worker][samples[worker]/w.Batch]
			b.reads, pos = w.appendReads(b.reads, f, pos, end)
			samples[worker]++
		}
	}
	var out []batch
	for round, more := 0, true; more; round++ {
		more = false
		for _, batches := range perWorker {
			if round < len(batches) {
				out, more = append(out, batches[round]), true
			}
		}
	}
	return out
}

// appendReads adds transfers from pos on until they cover end, and returns the new position.
func (w Workload) appendReads(reads []read, f *File, pos, end int64) ([]read, int64) {
	for pos < end {
		n := min(w.Transfer, f.Size-pos)
		reads = append(reads, read{file: f, off: pos, len: n, last: pos+n == f.Size})
		pos += n
	}
	return reads, pos
}
