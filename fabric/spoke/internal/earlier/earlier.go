// Package earlier finds the earlier version of a large file by its content, whatever either is called. Successive checkpoints have
// one layout, so a few samples at the same offsets tell whether a file is such a version, and which one is the closest.
package earlier

import (
	"sync"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer/delta"
)

const (
	// MinSize is the size from which a file has an earlier version, or can be one.
	MinSize = 4 << 20
	// SampleSize is the length of a sample, in bytes.
	SampleSize = 1 << 10
	// maxShift is by how many bytes the headers of two versions may differ in length.
	maxShift = 4 << 10
	// maxScans is for how many candidates the shift of a growing file is searched, which costs more than comparing samples.
	maxScans = 16
)

// File is published content.
type File struct {
	Root storage.Ref
	Size int64
}

// HasAboutSize reports whether a file could differ from one of that size only in its header.
func (f File) HasAboutSize(size int64) bool { return max(f.Size-size, size-f.Size) <= maxShift }

// Match is an earlier version, in which the byte at offset x of the later one lies at x+Shift.
type Match struct {
	File
	Shift int64
}

// Sample is SampleSize bytes of the later version.
type Sample struct {
	off   int64
	bytes []byte
	// unrelated is how many of the bytes would differ in an unrelated file. Such numbers often share an exponent, and any two
	// files may share zeros. A sample resembles itself, a few values further on, about as much.
	unrelated int
}

// SampleOf returns the sample at the start of p, which lies at an offset of its file.
func SampleOf(p []byte, off int64) Sample {
	const further = 16
	p = p[:SampleSize]
	return Sample{off: off, bytes: p, unrelated: delta.Changed(p[further:], p[:SampleSize-further])}
}

// Reader fills p from an offset of a file, and reports whether it could without the hub.
type Reader func(f File, p []byte, off int64) bool

// Choose returns the candidate that is closest to the samples of a file, if any is close enough for deltas to pay. Of equals it
// takes the first. It aligns the files at their starts and at their ends. A much larger candidate is for a file that is still
// growing and so has no end yet, and Choose searches for the shift instead.
func Choose(size int64, samples []Sample, candidates []File, read Reader) (best Match, found bool) {
	most := 0
	consider := func(m Match) (gain int) {
		gain = m.Gain(samples, read)
		if gain > most {
			best, most = m, gain
		}
		return gain
	}
	for i, f := range candidates {
		aligned := consider(Match{File: f}) > 0
		switch {
		case aligned || f.Size == size || len(samples) == 0:
		case f.HasAboutSize(size):
			consider(Match{File: f, Shift: f.Size - size})
		case i < maxScans:
			consider(Match{File: f, Shift: likeliestShift(samples[len(samples)/2], f, read)})
		}
	}
	return best, most > 0
}

// likeliestShift returns the shift at which a file has most of a sample's first bytes. Formats align their arrays to 8 bytes or more.
func likeliestShift(s Sample, f File, read Reader) (shift int64) {
	const probe, alignment = 64, 8
	around := make([]byte, 2*maxShift+probe)
	if !read(f, around, s.off-maxShift) {
		return 0
	}
	fewest := probe
	for at := 0; at <= 2*maxShift; at += alignment {
		if changed := delta.Changed(s.bytes[:probe], around[at:][:probe]); changed < fewest {
			fewest = changed
			shift = int64(at - maxShift)
		}
	}
	return shift
}

// Gain returns how many more bytes of the samples the earlier version has than an unrelated file would, or 0 if those are too few.
func (m Match) Gain(samples []Sample, read Reader) (gain int) {
	old := sampleBuffers.Get().(*[SampleSize]byte)
	defer sampleBuffers.Put(old)
	for _, s := range samples {
		isTelling := s.unrelated > SampleSize/4
		if !isTelling || !read(m.File, old[:], s.off+m.Shift) {
			continue
		}
		if changed := delta.Changed(s.bytes, old[:]); 4*changed < 3*s.unrelated {
			gain += s.unrelated - changed
		}
	}
	return gain
}

var sampleBuffers = sync.Pool{New: func() any { return new([SampleSize]byte) }}
