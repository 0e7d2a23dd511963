package jumps

import (
	"math"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch/internal/extent"
)

const (
	// minBlendSamples is how many samples, for each file, show the files' weights.
	minBlendSamples = 64
	// minSkew is the share of a blend's reads that would have to go to other files, for all files to be read equally often.
	minSkew = 0.1
	// A job prefers some parts of its files if it has more repeats than this factor of those by chance, plus the margin.
	repeatFactor, repeatMargin = 1.25, 16
)

// blend recognises a job that draws from its files with unequal weights. Its counts halve with each pass.
type blend struct {
	files             map[fabric.Ino]*corpus
	samples           int     // this count is not halved
	repeats, byChance float64 // the samples that were read again, and how many would be if each file were drawn from evenly
	found             bool    // the result of the last judgement
}

// corpus is what a job has read of one file, in bytes.
type corpus struct {
	end          int64 // of the furthest sample, since a file may be larger than its content
	read, inPass int64 // lately, and in the present pass
}

func (c *corpus) density() float64 { return float64(c.read) / float64(c.end) }

// read takes n bytes of a sample.
func (b *blend) read(sample extent.Range, n int64) {
	c := b.files[sample.Ino]
	if c == nil {
		c = &corpus{}
		b.files[sample.Ino] = c
	}
	c.end = max(c.end, sample.End())
	c.read += n
	c.inPass += n
}

// addSample takes a sample of the present pass, after its first read.
func (b *blend) addSample(ino fabric.Ino, repeated bool) {
	c := b.files[ino]
	b.samples++
	b.byChance += 1 - math.Exp(-float64(c.inPass)/float64(c.end))
	if repeated {
		b.repeats++
	}
}

func (b *blend) endPass() {
	for _, c := range b.files { // each by itself, in any order
		c.read, c.inPass = c.read/2, 0
	}
	b.repeats, b.byChance = b.repeats/2, b.byChance/2
}

// judgeBlend decides whether the shuffled files are read unequally often, and each of them evenly.
func (t *Tracker) judgeBlend() {
	b := &t.blend
	var shuffled []*corpus
	var read, size, skew float64
	for _, ino := range t.files {
		if c := b.files[ino]; c != nil && !t.spread.unshuffled(ino) {
			shuffled = append(shuffled, c)
			read += float64(c.read)
			size += float64(c.end)
		}
	}
	for _, c := range shuffled {
		skew += max(0, float64(c.read)/read-float64(c.end)/size)
	}
	b.found = b.samples >= minBlendSamples*len(shuffled) && skew > minSkew && b.repeats <= repeatFactor*b.byChance+repeatMargin
}

// Blended reports whether the job reads a blend of corpora, by the last judgement. Its passes are then only the epochs of the
// file that it reads most.
func (t *Tracker) Blended() bool { return t.random && t.blend.found }

// Density returns how often the job has lately read each byte of a file.
func (t *Tracker) Density(ino fabric.Ino) float64 {
	if c := t.blend.files[ino]; c != nil {
		return c.density()
	}
	return 0
}
