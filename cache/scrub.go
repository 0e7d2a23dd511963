package cache

import "github.com/spokefs/spokefs/internal/bufpool"

// With Config.Splice, reads do not check the bytes. So each Pool.Check reads some records, and drops the damaged ones.
const (
	// scrubSteps is over how many calls a pass is spread, unless each would then read more than maxScrubStep bytes.
	scrubSteps   = 720
	maxScrubStep = 128 << 20
)

// maxDamageRun is the most that a read checks after it has met damage.
const maxDamageRun = 512 << 20

// scrub checks the next records, and starts again after the last.
func (p *Pool) scrub() {
	p.mu.Lock()
	left := min(p.bytes/scrubSteps, maxScrubStep)
	p.mu.Unlock()
	for left >= 0 {
		seg, s := p.nextLive(&p.scrubbed, nil)
		if seg == nil {
			return
		}
		p.dropIfUnreadable(seg, s)
		left -= recordLen(s.size())
	}
}

// dropDamageAfter drops the records that follow a damaged one, up to the first that is intact. Read-ahead skips what seems to be
// cached, so a reader would otherwise fetch a damaged range chunk by chunk.
func (p *Pool) dropDamageAfter(damaged *segment, off int64) {
	at := position{damaged.seq, off}
	for left := int64(maxDamageRun); left > 0; {
		seg, s := p.nextLive(&at, damaged.shelf)
		if seg == nil || !isDamage(p.dropIfUnreadable(seg, s)) {
			return
		}
		left -= recordLen(s.size())
	}
}

// dropIfUnreadable reads a whole record, and returns the error of that.
func (p *Pool) dropIfUnreadable(seg *segment, s slot) error {
	buf := bufpool.Get(int(s.size()))
	defer bufpool.Put(buf)
	_, err := p.readRecord(seg, s.off(), s.size(), *buf, 0)
	if err != nil {
		p.readFailed(seg, s.off(), err)
	}
	return err
}

// nextLive returns the next live record on a shelf, or on any if that is nil, and moves at past it. After the last
// it returns no segment, and moves at to the start.
func (p *Pool) nextLive(at *position, on *shelf) (*segment, slot) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, seg := range p.index.segments[p.index.segmentFrom(at.seq):] {
		if on != nil && seg.shelf != on {
			continue
		}
		first := 0
		if seg.seq == at.seq {
			first, _ = slotFrom(seg.slots, at.off)
		}
		for _, s := range seg.slots[first:] {
			if s.live() {
				*at = position{seg.seq, s.end()}
				return seg, s
			}
		}
	}
	*at = position{}
	return nil, slot{}
}
