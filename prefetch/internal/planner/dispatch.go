package planner

import (
	"math"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch/internal/gate"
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

// Limited is implemented by Effects whose link the operator may have limited.
type Limited interface {
	// DownloadLimits returns how many bytes may come from the hub each second, and in the rest of the day.
	DownloadLimits() (rate, bytes int64)
}

// Sparing is implemented by Effects whose cache has data that others have fetched for later, as a warm-up does.
type Sparing interface {
	// SpareRoom returns how many more bytes fit into the cache without displacing any that are held or still unread.
	SpareRoom() int64
}

// dispatcher shares the link among the data sets. It takes the wants of their models, decides which are fetched, and follows
// each fetch until its bytes are read or given up. It asks the retainer for room in the cache.
// A batch counts in fetches and inFlight from Effects.Fetch until Planner.Done.
type dispatcher struct {
	*env
	catalog  *catalog
	retainer *retainer
	gate     *gate.Gate
	link     *link.Estimator

	batch              Batch   // being filled
	fetches            int     // in flight
	saturated          bool    // the link has been full since the last tick
	filled             bool    // it has been full at some time
	bestRate           float64 // the highest on the wire, with a half-life of a minute
	maxRate, leftToday int64   // the last result of DownloadLimits
	spareRoom          int64   // what bets may still fetch; see Sparing
	inFlight           int64   // the bytes of all batches
	emptyBatches       int     // in a row, that have fetched nothing
	shortBatches       int     // in flight; see maxShortBatches
	turn               int     // which data set is served first

	pieces      []*piece        // that have not been read, by file and offset
	slicedBytes int64           // of those pieces that are slices
	expiries    [2]fifo[expiry] // for the lifetimes StaleAfter and NextFiles, each sorted by time
}

// wants is the dispatcher's state of one data set.
type wants struct {
	queue     dueQueue       // the units that are expected in open files
	pieces    fifo[*piece]   // that wait for the link, the oldest first; pullPiece skips those that are no longer queued
	pieceRead fabric.Instant // when a piece was last used
}

func (dp *dispatcher) tick(elapsed time.Duration) {
	dp.bestRate = max(math.Floor(dp.link.WireRate()), dp.bestRate*math.Exp2(-elapsed.Minutes()))
	dp.gate.Reprice(dp.saturated)
	dp.filled = dp.filled || dp.saturated
	dp.saturated = false
	dp.emptyBatches = 0
	if limited, ok := dp.effects.(Limited); ok {
		dp.maxRate, dp.leftToday = limited.DownloadLimits()
	}
	dp.spareRoom = math.MaxInt64
	if sparing, ok := dp.effects.(Sparing); ok {
		dp.spareRoom = sparing.SpareRoom() - dp.inFlight
	}
}

// assumedRate is the least bytes per second that a link is taken to have until it has been full. Small fetches do not show more
// than their own rate.
const assumedRate = 30e6

// rate returns what the link can carry. The latest measurement is lower while readers take a part, or the CPU is busy.
func (dp *dispatcher) rate() float64 {
	rate := dp.bestRate
	if !dp.filled || !dp.link.Settled() {
		rate = max(rate, assumedRate)
	}
	return min(rate, float64(dp.maxRate))
}

// watching reports whether any fetched unit or piece has yet to expire.
func (dp *dispatcher) watching() bool { return dp.expiries[0].len()+dp.expiries[1].len() > 0 }

// Batch is ranges that are fetched together.
type Batch struct {
	// Urgent is set if a reader is expected to want them within a few round trips.
	Urgent bool
	Ranges []Range

	units  []batchUnit // what each of Ranges is for
	bytes  int64       // what it counts for against the window
	short  bool        // see maxShortBatches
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
func (dp *dispatcher) dispatch(urgent bool) {
	if dp.emptyBatches >= maxEmptyBatches || !urgent && dp.shortBatches >= maxShortBatches {
		return
	}
	window, room := dp.link.Window(urgent), dp.link.Room(urgent)
	// Waiting for a fair part of the window keeps batches from shrinking to one file each.
	if room <= 0 || room < link.Portion(window) {
		dp.saturated = true
		return
	}
	b := &dp.batch
	b.Urgent = urgent
	var few [maxSets + 1]*dataSet
	active := append(append(few[:0], dp.catalog.sets...), dp.catalog.loose)
	dp.turn++
	for i := dp.turn; len(active) > 0 && room > 0; i++ {
		i %= len(active)
		before := b.bytes
		if !dp.pull(active[i]) {
			active = append(active[:i], active[i+1:]...)
			i--
			continue
		}
		room -= b.bytes - before
		if b.bytes >= link.Portion(window) || len(b.Ranges) == maxBatch {
			dp.send(b)
		}
	}
	if !urgent && len(b.Ranges) > 0 {
		b.short = true
		dp.shortBatches++
	}
	dp.send(b)
}

func (dp *dispatcher) send(b *Batch) {
	if len(b.Ranges) > 0 {
		b.flight = dp.link.Sent(dp.now, b.bytes, b.Urgent)
		sent := *b // b itself is reused, so that a step with nothing to fetch allocates nothing
		*b = Batch{Urgent: b.Urgent}
		dp.fetches++
		dp.inFlight += sent.bytes
		dp.effects.Fetch(&sent)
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
	// Saved is the share of the bytes that compression and deltas have kept off the link.
	Saved float64
}

// done settles the accounts of a batch that has ended, and lets go of the units that nobody needs any more.
func (dp *dispatcher) done(b *Batch, res Result) {
	dp.fetches--
	dp.inFlight -= b.bytes
	if b.short {
		dp.shortBatches--
	}
	var total int64
	for i, bu := range b.units {
		var fetched int64
		if res.Bytes != nil {
			fetched = res.Bytes[i]
		}
		if bu.piece != nil {
			dp.pieceDone(bu.piece, fetched)
			total += fetched
			continue
		}
		s, un := bu.set, &bu.set.units[bu.unit]
		length := b.Ranges[i].Len
		if s.records != nil { // a record is charged with the chunks around it
			length = s.rangeOf(bu.unit).Len
		}
		s.account.Uncharged(max(0, fetched-length))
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
			s.account.Uncharged(fetched)
		}
		if un.flags&unaccounted != 0 && s.records != nil && s.files[un.file].units() == 1 { // its reader may have gone on already
			un.flags |= finished
		}
		un.flags &^= inFlight | late | unaccounted
		f := &s.files[un.file]
		readInThisVisit := un.cost == 0 && un.visit == f.visits && f.visits != 0
		servedItsReader := readInThisVisit && model.SpecOf(un.model).Lifetime > 0 && !s.retains()
		orphaned := s.dropped || s.isLoose() && dp.catalog.inSet(f.ino)
		switch {
		case res.Bytes == nil || servedItsReader || orphaned:
			dp.retainer.letGo(s, bu.unit, Unhold)
		case b.Ranges[i].Sliced && !s.sliced():
			dp.retainer.refund(s, bu.unit)
			dp.retainer.release(s, bu.unit)
		case un.flags&finished != 0:
			un.flags &^= finished
			dp.retainer.finish(s, bu.unit)
		}
	}
	dp.emptyBatches++
	if total > 0 {
		dp.emptyBatches = 0
	}
	dp.link.Crossed(dp.now, b.flight, int64(float64(total)*(1-res.Saved)))
	dp.link.Done(dp.now, b.flight, total, res.Setup, res.StoreTime)
}
