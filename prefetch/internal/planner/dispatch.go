package planner

import (
	"math/bits"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch/internal/gate"
	"github.com/spokefs/spokefs/prefetch/internal/link"
)

const (
	maxBatch = 256 // ranges
	// minCharge is what the smallest file counts for against the window, since its metadata crosses the link too.
	minCharge = 2 << 10
	// maxEmptyBatches is how many batches of cached units may follow each other until the next visit or tick. They end at
	// once, so nothing else would slow down two models that take turns to displace each other's units.
	maxEmptyBatches = 256
)

// Batch is ranges that are fetched together.
type Batch struct {
	// Urgent is set if a reader is expected to want them within a few round trips.
	Urgent bool
	Ranges []Range

	units  []batchUnit
	bytes  int64
	flight link.Flight
}

type batchUnit struct {
	set  *dataSet
	unit int32
}

// candidate is a unit that a model wants fetched now.
type candidate struct {
	set     *dataSet
	unit    int32
	model   gate.Model
	context uint8
	// distance is the visits until it is read; it may displace only what is read later.
	distance int
	// displaces lets it take the place of units that are still needed in this epoch.
	displaces bool
	rest      bool
	headOnly  bool // only the head of the file is wanted
}

// verdict is what became of a candidate.
type verdict uint8

const (
	issued  verdict = iota
	refused         // not worth fetching: go on to the next
	blocked         // no budget or space now: offer it again later
)

// dispatch fills the link's window, taking one unit from each data set in turn.
func (p *Planner) dispatch(urgent bool) {
	if p.emptyBatches >= maxEmptyBatches {
		return
	}
	window, room := p.link.Window(urgent), p.link.Room(urgent)
	// Waiting for a fair part of the window keeps batches from shrinking to one file each.
	if room <= 0 || room < window/8 {
		p.saturated = true
		return
	}
	b := &p.batch
	b.Urgent = urgent
	var few [maxSets + 1]*dataSet
	active := append(append(few[:0], p.sets...), p.loose)
	p.turn++
	for i := p.turn; len(active) > 0 && room > 0; i++ {
		i %= len(active)
		before := b.bytes
		if !p.pull(active[i], b) {
			active = append(active[:i], active[i+1:]...)
			i--
			continue
		}
		room -= b.bytes - before
		if b.bytes >= window/8 || len(b.Ranges) == maxBatch {
			p.send(b)
		}
	}
	p.send(b)
}

// Paced reports whether long streams are held back for a moment, so that the next Step should come soon.
func (p *Planner) Paced() bool { return p.link.Paced(p.now) }

func (p *Planner) send(b *Batch) {
	if len(b.Ranges) > 0 {
		b.flight = p.link.Sent(p.now, b.bytes, b.Urgent)
		sent := *b // b itself is reused, so that a step with nothing to fetch allocates nothing
		*b = Batch{Urgent: b.Urgent}
		p.fetches++
		p.effects.Fetch(&sent)
	}
}

// pull adds a data set's most pressing unit to a batch and reports whether there was one.
func (p *Planner) pull(s *dataSet, b *Batch) bool {
	if s.dropped {
		return false
	}
	if s.pullPiece(b) || p.pullQueued(s, b) || p.pullTensors(s, b) || p.pullScheduled(s, b) {
		return true
	}
	if b.Urgent {
		return p.pullTrailed(s, b) || p.pullSuccessor(s, b) || s.isLoose() && p.pullWalk(b)
	}
	if s.scattered() {
		return p.pullFill(s, b)
	}
	return !s.isLoose() && !s.strided() && p.pullResidual(s, b)
}

// horizon is how soon a read must be expected for its fetch to be urgent.
func (p *Planner) horizon() time.Duration { return 6 * p.link.Latency() }

func (s *dataSet) features(u int32, model gate.Model, context uint8) gate.Features {
	f := &s.files[s.units[u].file]
	return gate.Features{Model: model, Context: context, Set: uint64(s.Root), Kind: f.kind, SizeLog: uint8(bits.Len64(uint64(f.size)))}
}

// offer passes a candidate through the guard, the mode's budget, the gate and the cache's space.
func (p *Planner) offer(c candidate, b *Batch) verdict {
	s, r := c.set, c.set.rangeOf(c.unit)
	un := &s.units[c.unit]
	// These models predict much from one decision, so a refusal pauses them rather than skipping a unit.
	no := refused
	if c.model >= gate.Listing {
		no = blocked
	}
	switch {
	case un.slot != 0 || r.Len <= 0:
		return refused
	case s.account.Silenced(c.model, p.space):
		return no
	case !s.account.Allows(s.mode, r.Len):
		return blocked
	case !p.gate.Admit(s.features(c.unit, c.model, c.context), s.mode):
		return no
	case !p.makeRoom(c, r.Len):
		return blocked
	}
	p.hold(s, c.unit)
	un.flags = un.flags&spare | inFlight
	un.model, un.context = c.model, c.context
	if !c.rest { // the rest of a unit that is being read cannot be told from the read
		un.cost = uint32(r.Len)
		s.account.Fetched(c.model, r.Len)
	} else {
		un.flags |= unaccounted
	}
	p.watch(s, c.unit, c.model)
	b.Ranges, b.units = append(b.Ranges, s.realRange(c.unit)), append(b.units, batchUnit{s, c.unit})
	b.bytes += max(r.Len, minCharge)
	return issued
}

// Result is what became of a batch.
type Result struct {
	// Bytes has, for each range, the bytes that had to be fetched. It is nil if the batch failed.
	Bytes []int64
	// Setup is the time spent on names and manifests before the bytes were asked for.
	Setup time.Duration
}

// Done takes the result of Effects.Fetch.
func (p *Planner) Done(now fabric.Instant, b *Batch, res Result) {
	p.now = max(p.now, now)
	p.fetches--
	var total int64
	for i, bu := range b.units {
		if bu.unit == noUnit {
			if res.Bytes != nil {
				bu.set.uncharged += res.Bytes[i]
				total += res.Bytes[i]
			}
			p.effects.Retain(b.Ranges[i], Unhold)
			continue
		}
		s, un := bu.set, &bu.set.units[bu.unit]
		var fetched int64
		length := b.Ranges[i].Len
		if s.records != nil { // a record is charged with the chunks around it
			length = s.rangeOf(bu.unit).Len
		}
		if res.Bytes != nil {
			fetched = min(res.Bytes[i], length)
			total += fetched
			s.uncharged += res.Bytes[i] - fetched
		}
		if excess := length - fetched; un.flags&unaccounted == 0 {
			s.account.Fetched(un.model, -excess)
			if un.cost > 0 {
				un.cost = uint32(fetched)
			} else {
				s.account.Used(un.model, -excess, un.flags&late != 0)
			}
		} else {
			s.uncharged += fetched
		}
		if un.flags&unaccounted != 0 && s.records != nil && s.files[un.file].units() == 1 { // its reader may have gone on already
			un.flags |= finished
		}
		un.flags &^= inFlight | late | unaccounted
		f := &s.files[un.file]
		switch read := un.cost == 0 && un.visit == f.visits && f.visits != 0 && un.model < gate.Listing; {
		case res.Bytes == nil || s.dropped || read && !s.retains() || s.isLoose() && p.inSet(f.ino):
			p.letGo(s, bu.unit, Unhold)
		case un.flags&finished != 0:
			un.flags &^= finished
			p.finish(s, bu.unit)
		}
	}
	if p.emptyBatches++; total > 0 {
		p.emptyBatches = 0
	}
	p.link.Done(p.now, b.flight, total, res.Setup)
}
