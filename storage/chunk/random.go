package chunk

import "github.com/spokefs/spokefs/internal/base/bytesample"

// LooksRandom reports whether the bytes in a sample of p are evenly distributed, as those of compressed or encrypted
// data are. It costs a twentieth of an attempt to compress, and cannot see that random bytes are repeated.
func LooksRandom(p []byte) bool {
	counts, ok := bytesample.Of(p)
	return ok && counts.IsUniform()
}
