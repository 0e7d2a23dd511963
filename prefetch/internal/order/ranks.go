package order

// MaxRanks is the largest job whose division among ranks is recognised.
const MaxRanks = 256

// ranks works out which part of an order this node reads. A distributed sampler gives rank r of R the positions
// r, r+R, r+2R and so on, so the positions seen here fall into a few residue classes.
type ranks struct {
	stride int            // R; 0 if this node reads everything
	count  int            // how many of those ranks are here
	here   [MaxRanks]bool // by rank
	seen   []int32        // the first positions that matched
	final  bool           // the stride is settled, and seen is empty
}

const ranksSample = 1024 // the positions after which the estimate is final

func (r *ranks) local(pos int) bool { return r.stride == 0 || r.here[pos%r.stride] }

// step returns the positions that the whole job advances for each visit on this node.
func (r *ranks) step() float64 {
	if r.stride == 0 {
		return 1
	}
	return float64(r.stride) / float64(r.count)
}

// firstEstimate is after how many positions the ranks are first estimated. That is repeated whenever the number has doubled.
const firstEstimate = 32

// observe takes a position that was read, and reports whether the set of local positions has changed.
func (r *ranks) observe(pos int) (changed bool) {
	if !r.local(pos) {
		r.here[pos%r.stride], changed = true, true
		r.count++
	}
	if r.final {
		return changed
	}
	r.seen = append(r.seen, int32(pos))
	n := len(r.seen)
	hasDoubled := n&(n-1) == 0
	if n >= firstEstimate && hasDoubled {
		stride, count := r.stride, r.count
		r.estimate()
		changed = changed || stride != r.stride || count != r.count
	}
	if len(r.seen) == ranksSample {
		*r = r.settled()
	}
	return changed
}

// settled returns the present estimate, which from then on only grows by ranks that start late.
func (r *ranks) settled() ranks {
	return ranks{stride: r.stride, count: r.count, here: r.here, final: true}
}

// estimate picks the stride that leaves this node the smallest share. Workers that each begin a batch look like
// ranks too, but they keep moving into new residues; real ranks all show up in the first half of the sample.
func (r *ranks) estimate() {
	r.stride, r.count = 0, 0
	for stride := 2; stride <= MaxRanks; stride++ {
		var here [MaxRanks]bool
		count, stable := 0, true
		for i, pos := range r.seen {
			if residue := int(pos) % stride; !here[residue] {
				here[residue] = true
				count++
				appearsLate := i >= len(r.seen)/2
				if appearsLate || count*4 > len(r.seen) || count*2 > stride {
					stable = false
					break
				}
			}
		}
		if stable && (r.stride == 0 || count*r.stride < r.count*stride) {
			r.stride, r.count, r.here = stride, count, here
		}
	}
}
