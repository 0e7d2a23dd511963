// Package jumps has the rules by which the sample and fill models know a job that jumps about inside large files. Such a
// job defeats the models of whole files, and those of streams would fetch far more than it reads.
//
// Reads are joined into runs, and each new run is a jump. A Tracker judges whether the jumps are random, and divides them
// into passes. It numbers its jumps from the first, and always remembers those of the present pass and the next judgement.
package jumps

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/extent"
)

const (
	// Each JudgeEvery jumps, the last judged ones decide whether the job reads at random.
	JudgeEvery, judged = 32, 256
	// minStream is the shortest run for which a job with small samples gets read-ahead.
	minStream = 512 << 10
)

// Tracker follows the jumps in the large files of one data set, or in one loose file.
// The jump with the number n is jumps[n-dropped].
type Tracker struct {
	jumps   []extent.Range
	dropped int                  // jumps that are no longer in the list
	missed  int                  // runs that have missed the cache
	lastOff map[fabric.Ino]int64 // by file, the offset of its latest jump
	files   []fabric.Ino         // in the order of their first jumps
	bytes   int64                // of those files
	back    int                  // jumps since the last judgement that went backwards in their file

	random    bool  // the result of the last judgement, which also sets the four fields below
	adjoining bool  // the latest jumps are those of workers that read in order
	typical   int64 // the median length of the latest jumps
	least     int64 // the length that most samples reach, or 0
	indexRead int64 // jumps up to this length are taken for reads of an index

	spread spread
	blend  blend
	pass   pass
	drawn  bool // the pass before had more repeats than an epoch
}

// New returns a tracker that has seen no jump.
func New() *Tracker {
	return &Tracker{lastOff: map[fabric.Ino]int64{}, pass: pass{starts: map[start]bool{}}, blend: blend{files: map[fabric.Ino]*corpus{}}}
}

// Random reports whether the job reads at random, by the last judgement.
func (t *Tracker) Random() bool { return t.random }

// Files returns the files in which the job has jumped, in the order of their first jumps.
func (t *Tracker) Files() []fabric.Ino { return t.files }

// Bytes returns the size of those files.
func (t *Tracker) Bytes() int64 { return t.bytes }

// Misses returns how many jumps have missed the cache.
func (t *Tracker) Misses() int { return t.missed }

// LeastSample returns the length that most samples reach, or 0.
func (t *Tracker) LeastSample() int64 { return t.least }

// Len returns how many jumps are remembered.
func (t *Tracker) Len() int { return len(t.jumps) }

// Streams reports whether a run is worth reading ahead of: it is much longer than the job's samples, those are large, or
// its file is now read in order.
func (t *Tracker) Streams(ino fabric.Ino, run int64) bool {
	largeSamples, longRun := t.typical >= extent.WholeFile, run >= max(minStream, 3*t.typical)
	inOrder := t.adjoining || t.spread.ordered(ino)
	return largeSamples || longRun || inOrder
}

// Read is what a read means for the jumps.
type Read struct {
	Sample   bool // it makes its run a sample of the present pass
	Missed   bool // it is the first of its run to miss the cache
	JudgeNow bool // Judge must follow
}

// Note takes a read that has begun or extended a run.
func (t *Tracker) Note(r *Run, begun bool, a *prefetch.Access) Read {
	if r.sample {
		t.blend.read(r.Range, a.Len)
	}
	jump, sample := t.note(r, begun, a.Size)
	missed := a.Hit != prefetch.Resident && !r.missed
	if missed {
		r.missed = true
		t.missed++
	}
	return Read{Sample: sample, Missed: missed, JudgeNow: jump && (t.dropped+len(t.jumps))%JudgeEvery == 0}
}

// note takes a run that has begun or grown. It reports whether that makes it a jump, and a sample, of the present pass.
func (t *Tracker) note(r *Run, begun bool, fileSize int64) (jump, sample bool) {
	jump = begun && !t.spread.ordered(r.Ino)
	if jump {
		r.tracker, r.jump = t, t.dropped+len(t.jumps)
		t.add(r.Range, fileSize)
	} else if r.tracker == t && r.jump >= t.dropped {
		t.jumps[r.jump-t.dropped] = r.Range
	}
	if r.sample || r.Len <= t.indexRead {
		return jump, false
	}
	r.sample = true
	t.spread.add(r.Range, fileSize)
	t.blend.read(r.Range, r.Len)
	if r.tracker == t {
		t.pass.addSample(r)
		t.blend.addSample(r.Ino, t.pass.repeats&1 != 0)
	}
	return jump, r.tracker == t
}

func (t *Tracker) add(jump extent.Range, fileSize int64) {
	last, known := t.lastOff[jump.Ino]
	if !known {
		t.files = append(t.files, jump.Ino)
		t.bytes += fileSize
	}
	if jump.Off < last {
		t.back++
	}
	t.lastOff[jump.Ino] = jump.Off
	t.jumps = append(t.jumps, jump)
}

// leastSample returns the length that three quarters of the samples reach, given the sorted lengths of jumps. Short jumps
// are taken for reads of an index, unless nearly all are short.
func leastSample(lengths []int64, page int64) int64 {
	short, _ := slices.BinarySearch(lengths, max(extent.SmallRequest, page)+1)
	if long := lengths[short:]; len(long) > len(lengths)/4 {
		return min(long[len(long)/4], minStream)
	}
	return 0
}

// Judge decides whether a job reads at random: its latest jumps are short, go back and forth, and are spread over most
// of the files that it has been in. A job that takes one file after another is left to the models of files, and so is one
// that has a plan.
func (t *Tracker) Judge(page int64, planned bool) {
	latest := t.jumps[max(0, len(t.jumps)-judged):]
	lengths, files := make([]int64, len(latest)), map[fabric.Ino]bool{}
	for i, jump := range latest {
		lengths[i], files[jump.Ino] = jump.Len, true
	}
	slices.Sort(lengths)
	t.typical = lengths[len(lengths)/2]
	t.least = leastSample(lengths, page)
	t.indexRead = min(extent.SampleLength(latest)/2, 2*extent.SmallRequest)
	t.adjoining = adjoin(latest[max(0, len(latest)-2*JudgeEvery):])
	short := lengths[len(lengths)*3/4] <= extent.MaxJump
	inMostFiles := len(files) >= min(len(t.files)*3/4, judged*3/8)
	backAndForth := t.back >= JudgeEvery/4 && !t.adjoining
	stillGoesBack := t.random && t.back > 0
	needsHelp := t.missed >= JudgeEvery && !planned
	looksRandom := inMostFiles && (backAndForth || stillGoesBack)
	t.random = short && looksRandom && needsHelp
	t.back = 0
	t.judgeBlend()
}
