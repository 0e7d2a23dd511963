package content

import "github.com/spokefs/spokefs/storage/chunk"

// compressionFilter passes over the chunks of a block that are like the last one that did not compress. Samples cannot see
// repeats, so they count only after an attempt has failed.
type compressionFilter struct {
	dense  bool    // the attempts also code the bytes' entropy, so only random bytes are hopeless
	failed []byte  // the chunk of the last attempt, if that has failed
	counts *sample // of failed; nil until it is needed
}

// isHopeless reports whether a chunk is not worth an attempt.
func (f *compressionFilter) isHopeless(raw []byte) bool {
	switch {
	case f.failed == nil:
		return false
	case chunk.LooksRandom(raw):
		return true
	case f.dense || min(len(raw), len(f.failed)) < 2*stripes*stripeLen:
		return false
	case f.counts == nil:
		f.counts = sampleOf(f.failed)
	}
	return sampleOf(raw).resembles(f.counts)
}

// noteAttempt records whether a chunk has compressed.
func (f *compressionFilter) noteAttempt(raw []byte, compressed bool) {
	if f.failed, f.counts = raw, nil; compressed {
		f.failed = nil
	}
}

// sample counts the bytes of some stripes, which are spread evenly over a chunk.
type sample [256]int32

const (
	stripes   = 64
	stripeLen = 64
	// alikeLimit is the chi-square value that two samples of one source exceed at most once in 30,000 times.
	alikeLimit = 356
)

func sampleOf(p []byte) *sample {
	var s sample
	for i := range stripes {
		for _, b := range p[i*(len(p)-stripeLen)/(stripes-1):][:stripeLen] {
			s[b]++
		}
	}
	return &s
}

func (s *sample) resembles(other *sample) bool {
	var chiSquare float32
	for i, n := range s {
		if differ := n - other[i]; differ != 0 {
			chiSquare += float32(differ*differ) / float32(n+other[i])
		}
	}
	return chiSquare <= alikeLimit
}
