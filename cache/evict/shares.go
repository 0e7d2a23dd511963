package evict

// Claim is what one tenant has of a cache that several share. Each has a Policy of its own.
type Claim struct {
	Weight int // 0: it is guaranteed nothing
	Bytes  int64
}

// Guarantee returns the part of the capacity that claim i can always have.
func Guarantee(claims []Claim, i int, capacity int64) int64 {
	total := 0
	for _, c := range claims {
		total += c.Weight
	}
	return int64(float64(capacity) * float64(claims[i].Weight) / float64(max(total, 1)))
}

// Fullest returns the claim that gives way next: the one with the most bytes for its weight. It returns false if all
// are empty.
func Fullest(claims []Claim) (fullest int, ok bool) {
	for i, c := range claims {
		if f := claims[fullest]; c.Bytes > 0 && (!ok || float64(c.Bytes)*float64(f.Weight) > float64(f.Bytes)*float64(c.Weight)) {
			fullest, ok = i, true
		}
	}
	return fullest, ok
}

// Reach returns how far claim i can grow while the others keep their size or give way: its guarantee, and a part of
// what others leave unused.
func Reach(claims []Claim, i int, capacity int64) int64 {
	// Those below the common level of bytes per weight keep what they have. That raises the level for the others.
	for level := 0.0; ; {
		left, weights := capacity, 0
		for j, c := range claims {
			if j != i && float64(c.Bytes) <= level*float64(c.Weight) {
				left -= c.Bytes
			} else {
				weights += c.Weight
			}
		}
		next := float64(left) / float64(max(weights, 1))
		if next <= level {
			return int64(level * float64(claims[i].Weight))
		}
		level = next
	}
}

// Size returns the bytes and the number of the policy's blobs.
func (p *Policy) Size() (bytes int64, blobs int) {
	for _, n := range p.queued {
		bytes += n
	}
	return bytes, p.count
}

// Adopt takes over a blob that another Policy has removed, in the state that it had there.
func (p *Policy) Adopt(b Blob) { p.account(b.State, b.Size, 1) }
