package cache

import "maps"

// When a job reads a data set in epochs and the cache is too small for it, each new chunk displaces one that is needed
// sooner. It is then best to keep what is cached, and let the rest pass. A single node's prefetch planner knows that, but the
// owner of a share sees only requests from jobs that run elsewhere.

const (
	// cycleSamples is how many blobs stand for the cache's capacity.
	cycleSamples = 1024
	// maxCycleSamples bounds the memory. A data set of up to half as many samples is always recognized.
	maxCycleSamples = 32 * cycleSamples
	// Of each cycleWindow sampled misses, cycleQuorum must be of blobs that come back after a long time.
	cycleWindow, cycleQuorum = 16, 10
	// cycleRecount is after how many windows a cycle's blobs are counted again.
	cycleRecount = 16
)

// cycleDetector tells from a sample of the fetched blobs whether they are read in a cycle that is larger than the cache.
// It does no I/O. Its clock counts the bytes that the visited samples stand for.
type cycleDetector struct {
	capacity int64
	samples  map[uint64]visit // by key
	clock    int64

	misses, returns int   // in this window
	absence         int64 // the sum over those returns
	validFor        int   // windows; 0 unless there is a cycle
}

// visit is the reads of a blob that lie close together.
type visit struct{ began, bytes int64 }

// weight returns the bytes that a blob stands for, or 0 if it is not in the sample.
func (d *cycleDetector) weight(key uint64) int64 {
	size, grain := int64(sizeOfKey(key)), d.capacity/cycleSamples+1
	if int64(key>>lenBits)%grain >= size {
		return 0
	}
	return max(size, grain)
}

// read records that n bytes of a blob were read.
func (d *cycleDetector) read(key uint64, n int) {
	if v, ok := d.samples[key]; ok {
		if d.ended(v) {
			v = d.begin(key)
		}
		d.samples[key] = visit{v.began, v.bytes + int64(n)}
	}
}

func (d *cycleDetector) ended(v visit) bool { return d.clock-v.began > d.capacity/2 }

func (d *cycleDetector) begin(key uint64) visit {
	d.clock += d.weight(key)
	return visit{began: d.clock}
}

// miss records that a blob was fetched. cached reports whether a key is on the disks.
func (d *cycleDetector) miss(key uint64, capacity int64, cached func(key uint64) bool) {
	d.capacity = capacity
	if d.weight(key) == 0 {
		return
	}
	last, known := d.samples[key]
	// A blob that several nodes read in each epoch must stay until the last of them has it.
	wasReadOnce := 2*last.bytes < 3*int64(sizeOfKey(key))
	if known && d.ended(last) && wasReadOnce {
		d.returns++
		d.absence += d.clock - last.began
	}
	if !known || d.ended(last) {
		d.makeRoom()
		d.samples[key] = d.begin(key)
	}
	d.misses++
	if d.misses == cycleWindow {
		d.endWindow(cached)
	}
}

func (d *cycleDetector) found() bool { return d.validFor > 0 }

func (d *cycleDetector) makeRoom() {
	if d.samples == nil {
		d.samples = map[uint64]visit{}
	}
	for age := d.capacity * (maxCycleSamples / 2 / cycleSamples); len(d.samples) >= maxCycleSamples; age /= 2 {
		maps.DeleteFunc(d.samples, func(_ uint64, v visit) bool { return d.clock-v.began >= age })
	}
}

func (d *cycleDetector) endWindow(cached func(key uint64) bool) {
	d.validFor = max(d.validFor-1, 0)
	if d.returns < cycleQuorum {
		d.validFor = 0
	} else if d.validFor == 0 && d.overflows(d.absence/int64(d.returns), cached) {
		d.validFor = cycleRecount
	}
	d.misses, d.returns, d.absence = 0, 0, 0
}

// overflows reports whether the blobs of a cycle exceed the cache, and have most of it already. In shuffled epochs, a blob
// stays away for up to two periods.
func (d *cycleDetector) overflows(period int64, cached func(key uint64) bool) bool {
	var all, kept int64
	for key, v := range d.samples {
		if d.clock-v.began > 2*period {
			continue
		}
		all += d.weight(key)
		if cached(key) {
			kept += d.weight(key)
		}
	}
	return all > d.capacity && kept > d.capacity*3/4
}
