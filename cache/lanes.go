package cache

import "slices"

// The kernel locks a file for the whole of a buffered write, so one open segment would limit a disk to what one core can
// copy. Writers that overlap therefore take different lanes, each of which has its own open segment.

const (
	maxLanes = 8
	// segmentsPerLane keeps the open segments a small part of the cache, because a blob counts as being as old as its segment.
	segmentsPerLane = 32
)

// enterLane returns the first of the lanes with the fewest writers. leaveLane must follow.
func (p *Pool) enterLane(sp *space) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	writers := sp.writers[:min(max(p.limit/(segmentsPerLane*p.segmentSize), 1), maxLanes)]
	lane := slices.Index(writers, slices.Min(writers))
	writers[lane]++
	return lane
}

func (p *Pool) leaveLane(sp *space, lane int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	sp.writers[lane]--
}
