package chunk

// A sample is stripes of stripeLen bytes, spread evenly over a chunk.
const (
	stripes   = 64
	stripeLen = 64
	sampleLen = stripes * stripeLen
)

// uniformLimit is the chi-square value of a sample's bytes that random data exceeds once in 30,000 times.
const uniformLimit = 356

// LooksRandom reports whether the bytes in a sample of p are evenly distributed, as those of compressed or encrypted
// data are. It costs a twentieth of an attempt to compress, and cannot see that random bytes are repeated.
func LooksRandom(p []byte) bool {
	if len(p) < 2*sampleLen {
		return false
	}
	var counts [256]int32
	for i := range stripes {
		for _, b := range p[i*(len(p)-stripeLen)/(stripes-1):][:stripeLen] {
			counts[b]++
		}
	}
	const expected = sampleLen / 256
	var squares int32
	for _, n := range counts {
		squares += (n - expected) * (n - expected)
	}
	return squares <= uniformLimit*expected
}
