package randperm

// MaxPrefix is the most draws per seed that Scan yields. Up to here a draw depends only on the seeded state.
const MaxPrefix = 624 - 397

// Scan calls visit with the first prefix draws of the generator for count seeds, starting at first. Draw i decides
// position i of Perm: it swaps in the element at i + draw % (n - i). draws is valid only during the call.
//
// Seeding is a chain of dependent multiplications, so Scan seeds several generators side by side and only as far
// as the draws need. That is about ten times as fast as seeding one whole generator after another.
func Scan(first uint32, count, prefix int, visit func(seed uint32, draws []uint32)) {
	const shift = twistOffset
	var state [624][lanes]uint32
	var draws [MaxPrefix]uint32
	for done := 0; done < count; done += lanes {
		base := first + uint32(done)
		a, b, c, d, e, f, g, h := base, base+1, base+2, base+3, base+4, base+5, base+6, base+7
		for i := range uint32(shift + prefix) {
			state[i] = [lanes]uint32{a, b, c, d, e, f, g, h}
			n := i + 1
			a, b, c, d = nextWord(a, n), nextWord(b, n), nextWord(c, n), nextWord(d, n)
			e, f, g, h = nextWord(e, n), nextWord(f, n), nextWord(g, n), nextWord(h, n)
		}
		for lane := range min(lanes, count-done) {
			for i := range prefix {
				y := state[i][lane]&0x80000000 | state[i+1][lane]&0x7fffffff
				y = state[i+shift][lane] ^ y>>1 ^ -(y&1)&twistMatrix
				draws[i] = temper(y)
			}
			visit(base+uint32(lane), draws[:prefix])
		}
	}
}

func nextWord(prev, i uint32) uint32 { return 1812433253*(prev^prev>>30) + i }
