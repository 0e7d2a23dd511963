package content

import "github.com/spokefs/spokefs/internal/bytesample"

// compressionFilter passes over the chunks of a block that are like the last one that did not compress. Samples cannot see
// repeats, so they count only after an attempt has failed.
type compressionFilter struct {
	dense  bool              // the attempts also code the bytes' entropy, so only random bytes are hopeless
	failed bool              // the last attempt has failed
	counts bytesample.Counts // of that attempt's chunk; no sample resembles those of a short one
}

// isHopeless reports whether a chunk is not worth an attempt.
func (f *compressionFilter) isHopeless(raw []byte) bool {
	if !f.failed {
		return false
	}
	counts, ok := bytesample.Of(raw)
	if !ok {
		return false
	}
	return counts.IsUniform() || !f.dense && counts.Resembles(&f.counts)
}

// noteAttempt records whether a chunk has compressed.
func (f *compressionFilter) noteAttempt(raw []byte, compressed bool) {
	f.failed = !compressed
	if f.failed {
		f.counts, _ = bytesample.Of(raw)
	}
}
