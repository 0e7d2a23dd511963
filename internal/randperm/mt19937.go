package randperm

// Parameters of the 32-bit Mersenne Twister (Matsumoto and Nishimura, 1998).
const (
	stateLen    = 624
	twistOffset = 397
)

// mt19937 is PyTorch's CPU generator. It twists one word per draw instead of the whole state at
// once, which yields the same sequence and makes short prefixes cheap.
type mt19937 struct {
	state [stateLen]uint32
	pos   int
}

func (g *mt19937) seed(seed uint32) {
	g.state[0], g.pos = seed, 0
	for i := 1; i < stateLen; i++ {
		seed = 1812433253*(seed^seed>>30) + uint32(i)
		g.state[i] = seed
	}
}

// seedWithKey is the generator's seeding from an array of one word, which Python uses.
func (g *mt19937) seedWithKey(key uint32) {
	g.seed(19650218)
	previous := g.state[0]
	for step := range 2*stateLen - 1 {
		i := 1 + step%(stateLen-1)
		mixed := previous ^ previous>>30
		if step < stateLen {
			g.state[i] = (g.state[i] ^ mixed*1664525) + key
		} else {
			g.state[i] = (g.state[i] ^ mixed*1566083941) - uint32(i)
		}
		previous = g.state[i]
	}
	g.state[0] = 1 << 31
}

func (g *mt19937) next() uint32 {
	i := g.pos
	g.pos = (i + 1) % stateLen
	y := g.state[i]&0x80000000 | g.state[g.pos]&0x7fffffff
	y = g.state[(i+twistOffset)%stateLen] ^ y>>1 ^ (y&1)*twistMatrix
	g.state[i] = y
	return temper(y)
}
