package cache

// With Config.Splice, reads do not check the bytes. So each Pool.Check reads some records, and drops the damaged ones.
const (
	// scrubSteps is over how many calls a pass is spread, unless each would then read more than maxScrubStep bytes.
	scrubSteps   = 720
	maxScrubStep = 128 << 20
)

// scrub checks the next records, and starts again after the last.
func (p *Pool) scrub() {
	p.mu.Lock()
	left := min(p.bytes/scrubSteps, maxScrubStep)
	p.mu.Unlock()
	for left >= 0 {
		seg, s := p.nextToScrub()
		if seg == nil {
			return
		}
		buf := checkBuffers.Get(int(s.size()))
		if _, err := p.readRecord(seg, s.off(), s.size(), *buf, 0); err != nil {
			p.readFailed(seg, s.off(), err)
		}
		checkBuffers.Put(buf)
		left -= recordLen(s.size())
	}
}

// nextToScrub returns the next live record, or no segment at the end of a pass.
func (p *Pool) nextToScrub() (*segment, slot) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, seg := range p.index.segments[p.index.segmentFrom(p.scrubbed.seq):] {
		first := 0
		if seg.seq == p.scrubbed.seq {
			first, _ = slotFrom(seg.slots, p.scrubbed.off)
		}
		for _, s := range seg.slots[first:] {
			if s.live() {
				p.scrubbed = position{seg.seq, s.end()}
				return seg, s
			}
		}
	}
	p.scrubbed = position{}
	return nil, slot{}
}
