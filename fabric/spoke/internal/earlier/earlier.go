// Package earlier finds the earlier version of a large file by its content, whatever either is called. Successive checkpoints have
// one layout, so a few samples at the same offsets tell whether a file is such a version, and which one is the closest.
package earlier

import (
	"github.com/spokefs/spokefs/internal/traffic/delta"
	"github.com/spokefs/spokefs/storage"
)

const (
	// MinSize is the size from which a file has an earlier version, or can be one.
	MinSize = 4 << 20
	// SampleSize is the length of a sample, in bytes.
	SampleSize = 2 << 10
	// maxShift is by how many bytes the headers of two versions may differ in length.
	maxShift = 64 << 10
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
	Off   int64
	Bytes []byte
}

// Reader fills p from an offset of a file, and reports whether it could without the hub.
type Reader func(f File, p []byte, off int64) bool

// Choose returns the candidate that is closest to the samples of a file, if any is close enough for deltas to pay. It aligns
// the files at their starts and at their ends. Of equals it takes the first.
func Choose(size int64, samples []Sample, candidates []File, read Reader) (best Match, found bool) {
	most := 0
	consider := func(m Match) {
		if gain := m.Gain(samples, read); gain > most {
			best, most = m, gain
		}
	}
	for _, f := range candidates {
		consider(Match{File: f})
		if f.Size != size && f.HasAboutSize(size) {
			consider(Match{File: f, Shift: f.Size - size})
		}
	}
	return best, most > 0
}

// Gain returns how many more bytes of the samples the earlier version has than an unrelated file would, or 0 if those are too few.
func (m Match) Gain(samples []Sample, read Reader) (gain int) {
	var old [SampleSize]byte
	for _, s := range samples {
		if !read(m.File, old[:], s.Off+m.Shift) {
			continue
		}
		// Unrelated numbers often share an exponent, and any two files may share zeros. A sample resembles itself, a few
		// values further on, about as much.
		const further = 16
		unrelated := delta.Changed(s.Bytes[further:], s.Bytes[:SampleSize-further])
		changed := delta.Changed(s.Bytes, old[:])
		if 4*changed < 3*unrelated && unrelated > SampleSize/4 {
			gain += unrelated - changed
		}
	}
	return gain
}
