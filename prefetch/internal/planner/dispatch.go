package planner

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch/internal/link"
	"github.com/spokefs/spokefs/prefetch/internal/model"
)

const (
	maxBatch = 256 // ranges
	// minCharge is what the smallest file counts for against the window, since its metadata crosses the link too.
	minCharge = 2 << 10
	// maxEmptyBatches is how many batches of cached units may follow each other until the next visit or tick. They end at
	// once, so nothing else would slow down two models that take turns to displace each other's units.
	maxEmptyBatches = 256
	// maxShortBatches is how many batches that are neither urgent nor full may be under way. In a full cache each read makes
	// room for one file, and a request for each would cost CPU time and use up the link's slots.
	maxShortBatches = 8
)

// Batch is ranges that are fetched together.
type Batch struct {
	// Urgent is set if a reader is expected to want them within a few round trips.
	Urgent bool
	Ranges []Range

	units  []batchUnit
	bytes  int64
	short  bool // see maxShortBatches
	flight link.Flight
}

type batchUnit struct {
	set   *dataSet
	unit  int32
	piece *piece // in place of a unit
}

func (b *Batch) add(r Range, u batchUnit, bytes int64) {
	b.Ranges, b.units = append(b.Ranges, r), append(b.units, u)
	if r.Sliced {
		bytes = r.Len
	}
	b.bytes += max(bytes, minCharge)
}

// dispatch fills the link's window, taking one unit from each data set in turn.
func (p *Planner) dispatch(urgent bool) {
	if p.emptyBatches >= maxEmptyBatches || !urgent && p.shortBatches >= maxShortBatches {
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
	active := append(append(few[:0], p.catalog.sets...), p.catalog.loose)
	p.turn++
	for i := p.turn; len(active) > 0 && room > 0; i++ {
		i %= len(active)
		before := b.bytes
		if !p.pull(active[i]) {
			active = append(active[:i], active[i+1:]...)
			i--
			continue
		}
		room -= b.bytes - before
		if b.bytes >= window/8 || len(b.Ranges) == maxBatch {
			p.send(b)
		}
	}
	if !urgent && len(b.Ranges) > 0 {
		b.short = true
		p.shortBatches++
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

// Result is what became of a batch.
type Result struct {
	// Bytes has, for each range, the bytes that had to be fetched. It is nil if the batch failed.
	Bytes []int64
	// Setup is the time spent on names and manifests before the bytes were asked for.
	Setup time.Duration
	// StoreTime is the longest that some of the bytes have waited for the bucket.
	StoreTime time.Duration
	// Unsliced means that the hub has not cut the slices, so they have not arrived.
	Unsliced bool
}

// Done takes the result of Effects.Fetch.
func (p *Planner) Done(now fabric.Instant, b *Batch, res Result) {
	p.now = max(p.now, now)
	p.fetches--
	if b.short {
		p.shortBatches--
	}
	var total int64
	for i, bu := range b.units {
		var fetched int64
		if res.Bytes != nil {
			fetched = res.Bytes[i]
		}
		if bu.piece != nil {
			p.pieceDone(bu.piece, fetched)
			total += fetched
			p.effects.Retain(b.Ranges[i], Unhold)
			continue
		}
		s, un := bu.set, &bu.set.units[bu.unit]
		if res.Unsliced && s.sliced() {
			p.retainer.endSlicing(s)
		}
		length := b.Ranges[i].Len
		if s.records != nil { // a record is charged with the chunks around it
			length = s.rangeOf(bu.unit).Len
		}
		s.uncharged += max(0, fetched-length)
		fetched = min(fetched, length)
		total += fetched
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
		switch read := un.cost == 0 && un.visit == f.visits && f.visits != 0 && model.SpecOf(un.model).Lifetime > 0; {
		case res.Bytes == nil || s.dropped || read && !s.retains() || s.isLoose() && p.catalog.inSet(f.ino):
			p.retainer.letGo(s, bu.unit, Unhold)
		case b.Ranges[i].Sliced && !s.sliced():
			s.refund(bu.unit)
			p.retainer.release(s, bu.unit)
		case un.flags&finished != 0:
			un.flags &^= finished
			p.retainer.finish(s, bu.unit)
		}
	}
	if p.emptyBatches++; total > 0 {
		p.emptyBatches = 0
	}
	p.link.Done(p.now, b.flight, total, res.Setup, res.StoreTime)
}
