package evict

// Policy chooses victims and keeps the totals that the choice needs. The methods that take a Blob
// return its new State, which the caller must store. The zero Policy is ready for use. It is not safe
// for concurrent use.
type Policy struct {
	queued [Queues]int64 // bytes by queue
	totals Totals
	count  int
	aging  int64 // bytes of the main queue that are due for aging

	released releaseOrder
	ghosts   ghosts
	passes   passes
}

// Totals are sums of blob sizes.
type Totals struct {
	Kept   int64 // with a score
	Pinned int64
	Reused int64 // unprotected, and recently read more than once
}

// Totals returns the current totals.
func (p *Policy) Totals() Totals { return p.totals }

// account adds a blob to the totals (sign 1) or subtracts it (sign -1).
func (p *Policy) account(s State, size, sign int64) {
	if s == 0 {
		return
	}
	size *= sign
	p.count += int(sign)
	p.queued[s.Queue()] += size
	if s.Score() > 0 {
		p.totals.Kept += size
	}
	if s.Pinned() {
		p.totals.Pinned += size
	}
	if s.Queue() == Main && s.uses() > 0 {
		p.totals.Reused += size
	}
}

func (p *Policy) change(b Blob, to State) State {
	if to == b.State {
		return to
	}
	p.account(b.State, b.Size, -1)
	p.account(to, b.Size, 1)
	if b.State.Queue() == Released && to.Queue() != Released {
		p.released.remove(b.Key)
	}
	return to
}

// Admit returns the state of a new blob. ahead means that no reader has asked for it yet.
func (p *Policy) Admit(key uint64, size int64, ahead bool) State {
	s := State(Probation)
	if ahead {
		s = State(Ahead) | unread
	}
	if p.ghosts.take(key) {
		s |= seen
	}
	return p.change(Blob{Key: key, Size: size}, s)
}

// MarkWritten says that a new blob was written at a site of several nodes. Its reads then do not count, so that a restored
// checkpoint still makes room for the next. If it is wanted for longer, it is fetched once and is then like any other.
func (p *Policy) MarkWritten(b Blob) State { return p.change(b, b.State&^seen|written) }

// MarkWanted says that a blob was Wanted in an earlier process.
func (p *Policy) MarkWanted(b Blob) State { return p.change(b, b.State|seen) }

// Remove forgets a blob that has left the cache.
func (p *Policy) Remove(b Blob) { p.change(b, 0) }

// Read records that n bytes of a blob were read. Reading a blob once in several pieces is one use.
func (p *Policy) Read(b Blob, n int64) State {
	s := b.State
	if s.Written() {
		return s
	}
	pass := p.passes.add(b.Key, b.Size, n)
	reuse := pass.repeated || pass.began && s&seen != 0
	s = s&^unread | seen
	if reuse {
		s = s.withUses(max(s.uses()+1, 2)) // 2, so that it survives one full turn of the sweep
	}
	switch q := s.home(); {
	case q >= Main:
	case reuse:
		s = s.in(Main)
	case q == Ahead && pass.complete, q == Released && !pass.continued:
		s = s.in(Probation)
	}
	return p.change(b, s)
}

// Keep sets a blob's score. Score 0 returns it to the default treatment.
func (p *Policy) Keep(b Blob, score uint32) State {
	switch q := b.State.home(); {
	case score > 0:
		return p.change(b, b.State.in(firstKept+Queue(min(score, MaxScore)-1)))
	case q >= firstKept || q == Released:
		return p.change(b, b.State.unprotected())
	}
	return b.State
}

// Release clears a blob's score and puts it at the end of the blobs that leave first.
func (p *Policy) Release(b Blob) State {
	s := p.change(b, b.State.in(Released).withUses(0))
	if s.Queue() == Released && b.State.Queue() != Released {
		p.released.add(b.Key)
	}
	return s
}

// Pin pins or unpins a blob.
func (p *Policy) Pin(b Blob, on bool) State {
	if on {
		return p.change(b, b.State|pinned)
	}
	return p.change(b, b.State&^pinned)
}

// Age lets past reuse fade as the cache admits n more bytes. The sweep passes over the main queue once
// per capacity admitted, so a blob stops counting as reused after one to three turnovers of the cache.
// It stays in the main queue until that queue has to shrink.
func (p *Policy) Age(t Table, n, capacity int64) {
	if p.totals.Reused == 0 || capacity <= 0 {
		p.aging = 0
		return
	}
	p.aging += int64(float64(n) * float64(p.queued[Main]) / float64(capacity))
	for p.aging > 0 {
		id, ok := t.Sweep()
		if !ok {
			return
		}
		p.fade(t, id)
		p.aging -= t.Blob(id).Size
	}
}

// fade takes one use from a blob and reports whether it had any.
func (p *Policy) fade(t Table, id ID) bool {
	b := t.Blob(id)
	if b.State.uses() == 0 {
		return false
	}
	t.Set(id, p.change(b, b.State.withUses(b.State.uses()-1)))
	return true
}

// Victim returns the blob to evict next, or false if there is none. Blobs with a score are considered
// only if protected is true. The caller must Remove the victim.
func (p *Policy) Victim(t Table, capacity int64, protected bool) (ID, bool) {
	if p.queued[Released] > 0 {
		if key, ok := p.released.oldest(); ok {
			if id, ok := t.Find(key); ok && t.Blob(id).State.Queue() == Released {
				return id, true
			}
			p.released.remove(key)
		}
		return t.Oldest(Released)
	}
	if id, ok := p.unprotectedVictim(t, capacity); ok || !protected {
		return id, ok
	}
	for q := firstKept; int(q) < Queues; q++ {
		if p.queued[q] > 0 {
			return t.Oldest(q)
		}
	}
	return 0, false
}

// Shares of the unprotected bytes, as divisors.
const (
	newShare       = 10 // new blobs may take a tenth from the main queue
	probationShare = 50 // a fiftieth stays on probation, so that readers can finish a blob
	aheadShare     = 2  // blobs fetched ahead may take half from the main queue
)

const (
	// staleTurnovers is after how many turnovers of the cache an unread blob counts as fetched in vain.
	staleTurnovers = 2
	// maxSweep bounds the blobs examined for one victim.
	maxSweep = 4096
)

func (p *Policy) unprotected() int64 { return p.queued[Probation] + p.queued[Ahead] + p.queued[Main] }

func (p *Policy) probationIsOverShare() bool {
	probation, total := p.queued[Probation], p.unprotected()
	return probation > total/probationShare && probation+p.queued[Ahead] > total/newShare
}

// Needed returns the bytes that must stay in the cache if no blob that was fetched ahead is to leave before it has been read.
// The victims that come before such a blob make room only down to their own shares.
func (p *Policy) Needed() int64 {
	ahead := p.queued[Ahead]
	needed := p.queued[None] + ahead + min(p.queued[Main], ahead*(aheadShare-1)) + p.unprotected()/probationShare
	for _, kept := range p.queued[firstKept:] {
		needed += kept
	}
	return needed
}

// HasSpare reports whether the next victim is released, or on probation and either written or never read.
func (p *Policy) HasSpare(t Table) bool {
	if p.queued[Released] > 0 {
		return true
	}
	if !p.probationIsOverShare() {
		return false
	}
	id, ok := t.Oldest(Probation)
	return ok && t.Blob(id).State&seen == 0
}

func (p *Policy) unprotectedVictim(t Table, capacity int64) (ID, bool) {
	ahead, total := p.queued[Ahead], p.unprotected()
	if ahead > 0 {
		if id, ok := t.Oldest(Ahead); ok && t.Age(id)/staleTurnovers > capacity {
			return id, true
		}
	}
	switch {
	case total == 0:
		return 0, false
	case p.probationIsOverShare():
		id, ok := t.Oldest(Probation)
		if ok && t.Blob(id).State&seen != 0 {
			p.ghosts.add(t.Blob(id).Key, p.count)
		}
		return id, ok
	case ahead > total/aheadShare:
		return t.Oldest(Ahead)
	}
	for n := 0; ; n++ {
		if id, ok := t.Sweep(); !ok || n == maxSweep || !p.fade(t, id) {
			return id, ok
		}
	}
}
