package randperm

// Generator is the stream of 32-bit draws that follows torch.manual_seed. A copy goes on from the same place.
type Generator struct{ mt mt19937 }

// NewGenerator returns a Generator at the start of a seed's stream.
func NewGenerator(seed uint32) (g Generator) {
	g.mt.seed(seed)
	return g
}

// Fill takes the next draws.
func (g *Generator) Fill(draws []uint32) {
	for i := range draws {
		draws[i] = g.mt.next()
	}
}

// Advance takes n draws and returns the last.
func (g *Generator) Advance(n int) (last uint32) {
	for range n {
		last = g.mt.next()
	}
	return last
}

// lanes is how many generators are seeded side by side, which hides the latency of the multiplications.
const lanes = 8

type words [lanes]uint32

// forward turns words at index from of the seeded state into those at index to.
func (w *words) forward(from, to uint32) {
	a, b, c, d, e, f, g, h := w[0], w[1], w[2], w[3], w[4], w[5], w[6], w[7]
	for i := from + 1; i <= to; i++ {
		a, b, c, d = nextWord(a, i), nextWord(b, i), nextWord(c, i), nextWord(d, i)
		e, f, g, h = nextWord(e, i), nextWord(f, i), nextWord(g, i), nextWord(h, i)
	}
	*w = words{a, b, c, d, e, f, g, h}
}

// back turns words at index from into their seeds.
func (w *words) back(from uint32) {
	a, b, c, d, e, f, g, h := w[0], w[1], w[2], w[3], w[4], w[5], w[6], w[7]
	for i := from; i > 0; i-- {
		a, b, c, d = previousWord(a, i), previousWord(b, i), previousWord(c, i), previousWord(d, i)
		e, f, g, h = previousWord(e, i), previousWord(f, i), previousWord(g, i), previousWord(h, i)
	}
	*w = words{a, b, c, d, e, f, g, h}
}

// previousWord undoes nextWord. The factor is the inverse of nextWord's, modulo 2^32.
func previousWord(word, i uint32) uint32 {
	word = (word - i) * 2520285293
	return word ^ word>>30
}

const twistMatrix = 0x9908b0df

// firstWord returns the untempered first draw of a seed, given word 397 of its state.
func firstWord(seed, word397 uint32) uint32 {
	y := seed&0x80000000 | nextWord(seed, 1)&0x7fffffff
	return word397 ^ y>>1 ^ -(y&1)&twistMatrix
}

func temper(y uint32) uint32 {
	y ^= y >> 11
	y ^= y << 7 & 0x9d2c5680
	y ^= y << 15 & 0xefc60000
	return y ^ y>>18
}

func untemper(y uint32) uint32 {
	y ^= y >> 18
	y ^= y << 15 & 0xefc60000
	x := y
	for range 4 { // each round settles seven more bits
		x = y ^ x<<7&0x9d2c5680
	}
	return x ^ x>>11 ^ x>>22
}

// FirstDraws sets draws[i] to the first draw of seeds[i].
func FirstDraws(seeds, draws []uint32) {
	for at := 0; at < len(seeds); at += lanes {
		var w words
		n := copy(w[:], seeds[at:])
		w.forward(0, twistOffset)
		for i := range n {
			draws[at+i] = temper(firstWord(seeds[at+i], w[i]))
		}
	}
}

// PairDistance is the position that, with position 0, gives away the seed of a permutation.
const PairDistance = stateLen - twistOffset

// Pair recovers any seed from two elements of Perm(seed, n). Each element leaves 2^32/n values for its draw. Draw 227
// is draw 0 combined with words 227 and 228 of the seeded state, so each choice of the two gives word 228, from which
// the seeding runs backwards. The seed is right if it leads to draw 0.
type Pair struct {
	n      uint64
	first  uint64   // the next value to try for draw 0
	second []uint32 // all values for draw 227, untempered
}

// PairCost returns how many seeds a Pair tries at most.
func PairCost(n int) int64 {
	values := min(1<<32/int64(max(1, n)), 1<<31)
	return values * values
}

// NewPair takes the elements at positions 0 and PairDistance, for n above PairDistance. It finds nothing if an
// earlier swap has moved the second, which happens about 227 times in n.
func NewPair(n int, first, second int32) *Pair {
	p := &Pair{n: uint64(n), first: uint64(first)}
	for draw := int64(second) - PairDistance; draw >= 0 && draw < 1<<32; draw += int64(n - PairDistance) {
		p.second = append(p.second, untemper(uint32(draw)))
	}
	return p
}

// Step tries one value for draw 0, and calls visit for each seed that fits, of which a few may do so by chance. It
// returns how many seeds it has tried, or 0 once all values have been tried.
func (p *Pair) Step(visit func(seed uint32)) (tried int) {
	if p.first >= 1<<32 {
		return 0
	}
	first := untemper(uint32(p.first))
	p.first += p.n
	var candidates words
	filled := 0
	flush := func() {
		seeds, later := candidates, candidates
		seeds.back(PairDistance + 1)
		later.forward(PairDistance+1, twistOffset)
		for i := range filled {
			if firstWord(seeds[i], later[i]) == first {
				visit(seeds[i])
			}
		}
		filled = 0
	}
	for _, second := range p.second {
		twisted := first ^ second
		odd := twisted >> 31
		y := (twisted^-odd&twistMatrix)<<1 | odd // the top bit of word 227, and the others of word 228
		for _, word := range [...]uint32{y &^ (1 << 31), y | 1<<31} {
			if (previousWord(word, PairDistance+1)^y)>>31 != 0 {
				continue
			}
			candidates[filled] = word
			if filled++; filled == lanes {
				flush()
			}
		}
	}
	flush()
	return len(p.second)
}
