package chunk

import (
	"math"

	"github.com/spokefs/spokefs/internal/bytesample"
)

const sampleLen = bytesample.Len

// estimate is the share of its size that entropy coding would leave of a chunk, judged by a sample.
type estimate struct {
	whole  float64 // with one code for all bytes
	planes float64 // with one for each plane of layout
	layout layout
}

const (
	// maxEstimate is the largest estimate that is worth an attempt.
	maxEstimate = 0.96
	// minGain is how much a further division into planes must save. Less may be the sample's noise.
	minGain = 0.01
)

func (e estimate) favoursPlanes() bool { return e.planes <= maxEstimate && e.planes < e.whole-minGain }

// histogram counts the bytes of a sample.
type histogram [256]uint16

// estimateOf samples p, which has at least sampleLen bytes.
func estimateOf(p []byte) estimate {
	var quarters [maxWidth]histogram
	for i := range bytesample.Stripes {
		at := bytesample.Offset(i, len(p)) &^ (maxWidth - 1)
		for j, b := range p[at:][:bytesample.StripeLen] {
			quarters[j%maxWidth][b]++
		}
	}
	halves := [2]histogram{merge(&quarters[0], &quarters[2]), merge(&quarters[1], &quarters[3])}
	all := merge(&halves[0], &halves[1])
	e := estimate{whole: all.entropy(sampleLen)}
	e.planes, e.layout = planesEstimate(halves[:])
	if share, wide := planesEstimate(quarters[:]); share < e.planes-minGain {
		e.planes, e.layout = share, wide
	}
	return e
}

func planesEstimate(planes []histogram) (share float64, l layout) {
	l.width = len(planes)
	for p := range planes {
		entropy := planes[p].entropy(sampleLen / l.width)
		if l.noisy[p] = entropy > maxEstimate; l.noisy[p] {
			entropy = 1
		}
		share += entropy / float64(l.width)
	}
	return share, l
}

func merge(a, b *histogram) (both histogram) {
	for i := range both {
		both[i] = a[i] + b[i]
	}
	return both
}

// entropy returns the entropy of the source of n counted bytes, as a share of 8 bits.
func (h *histogram) entropy(n int) float64 {
	var sum float32
	seen := 0
	for _, count := range h {
		sum += countBits[count]
		seen += int(min(count, 1))
	}
	bias := float64(seen-1) / (2 * math.Ln2) // a sample looks more orderly than its source (Miller and Madow)
	return (float64(countBits[n]-sum) + bias) / float64(8*n)
}

// countBits has n × log₂ n for each count in a sample.
var countBits = func() (table [sampleLen + 1]float32) {
	for n := 1; n <= sampleLen; n++ {
		table[n] = float32(float64(n) * math.Log2(float64(n)))
	}
	return table
}()
