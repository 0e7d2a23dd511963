// Package bytesample judges from a small sample how the bytes of a buffer are distributed. A sample cannot see repeats.
package bytesample

// A sample is Stripes stripes of StripeLen bytes, spread evenly over a buffer.
const (
	Stripes   = 64
	StripeLen = 64
	Len       = Stripes * StripeLen
)

// limit is the chi-square value that chance exceeds once in 30,000 times.
const limit = 356

// Offset returns where a stripe begins in a buffer of the given size.
func Offset(stripe, size int) int { return stripe * (size - StripeLen) / (Stripes - 1) }

// Counts says how often each byte occurs in a sample.
type Counts [256]int32

// Of samples p. ok is false if p is too short to be worth a sample.
func Of(p []byte) (c Counts, ok bool) {
	if len(p) < 2*Len {
		return c, false
	}
	for i := range Stripes {
		for _, b := range p[Offset(i, len(p)):][:StripeLen] {
			c[b]++
		}
	}
	return c, true
}

// IsUniform reports whether the sample may be of random bytes.
func (c *Counts) IsUniform() bool {
	const expected = Len / 256
	var squares int32
	for _, n := range c {
		squares += (n - expected) * (n - expected)
	}
	return squares <= limit*expected
}

// Resembles reports whether two samples may be of one source.
func (c *Counts) Resembles(other *Counts) bool {
	var chiSquare float32
	for i, n := range c {
		if differ := n - other[i]; differ != 0 {
			chiSquare += float32(differ*differ) / float32(n+other[i])
		}
	}
	return chiSquare <= limit
}
