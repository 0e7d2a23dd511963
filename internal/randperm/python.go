package randperm

import "math/bits"

// NumPy returns numpy.random.RandomState(seed).permutation(n), which scikit-learn and pandas use too.
func NumPy(seed uint32, n int) []int32 {
	var g mt19937
	g.seed(seed)
	return shuffleFromEnd(n, func(most uint32) uint32 { return g.next() & (1<<bits.Len32(most) - 1) })
}

// Python returns the numbers below n as random.Random(seed).shuffle leaves them.
func Python(seed uint32, n int) []int32 {
	var g mt19937
	g.seedWithKey(seed)
	return shuffleFromEnd(n, func(most uint32) uint32 { return g.next() >> bits.LeadingZeros32(most+1) })
}

// shuffleFromEnd swaps each element with one that is not after it. A draw above most is taken again.
func shuffleFromEnd(n int, draw func(most uint32) uint32) []int32 {
	p := Identity(n)
	for i := n - 1; i > 0; {
		if j := draw(uint32(i)); j <= uint32(i) {
			p[i], p[j] = p[j], p[i]
			i--
		}
	}
	return p
}
