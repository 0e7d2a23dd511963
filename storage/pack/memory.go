package pack

import (
	"context"
	"sync"

	"github.com/spokefs/spokefs/fabric/budget"
	"github.com/spokefs/spokefs/internal/throttle"
	"github.com/spokefs/spokefs/storage"
)

// Memory is what Stores hold of packs. The Stores of a process share one, so that its limits hold however many are busy.
// Keys and digests differ between namespaces, so no Store finds another's bytes in it.
type Memory struct{ shared }

type shared struct {
	writing *budget.Share // Config.Target for each unfinished pack
	// reading is for GETs that are not into a span. Each class may use only a part of what the more urgent ones may.
	reading [storage.Classes]*budget.Share

	getGate, putGate throttle.Gate // stores limit their reads and writes separately

	readMu sync.Mutex // guards the spans, and each Store's streams
	chunks spans      // packs just written, and what was read ahead
	tails  spans      // the nodes at the ends of packs

	nodes  nodes
	misses misses
}

// demandReserve is the most memory that only reads that a client waits for may use, in bytes.
const demandReserve = 64 << 20

// NewMemory returns a Memory within the shares Packs, Reads, Recent and Ahead.
func NewMemory(shares budget.Shares) *Memory {
	m := newMemory(shares.Recent, shares.Ahead)
	m.writing = budget.NewShare(shares.Packs)
	all := budget.NewShare(shares.Reads)
	ahead := all.Part(shares.Reads - min(shares.Reads/4, demandReserve))
	background := ahead.Part(shares.Reads / 2)
	m.reading = [storage.Classes]*budget.Share{
		storage.Demand: all, storage.ReadAhead: ahead, storage.Upload: ahead, storage.Prefetch: background, storage.Scrub: background,
	}
	return m
}

func newMemory(recent, ahead int64) *Memory {
	return &Memory{shared{chunks: newSpans(recent, ahead, chunkAllowance), tails: newSpans(recent/4, 0, tailAllowance)}}
}

// packRoom is a Store's part of the share for unfinished packs. A pack that has room needs no more to finish.
type packRoom struct {
	share *budget.Share
	each  int64

	mu     sync.Mutex // guards the fields below
	packs  int64
	closed bool
}

func (r *packRoom) take(ctx context.Context) error {
	if err := r.share.Take(ctx, r.each); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		r.share.Give(r.each)
		return errEnded
	}
	r.packs++
	return nil
}

func (r *packRoom) give() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.closed {
		r.packs--
		r.share.Give(r.each)
	}
}

// close returns the room of the packs that will never be written.
func (r *packRoom) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	r.share.Give(r.packs * r.each)
}

// smallRun is the size up to which a fetch may read one run at a time without any of the share.
const smallRun = maxCachedRun

// admit takes memory for a fetch. It returns the runs to read, how many of them at once, and the bytes to give back. A slow
// client holds its bytes for long, so a fetch that gets none soon is read in small runs instead.
func (s *Store) admit(ctx context.Context, c storage.Class, runs []run) (_ []run, readers int, held int64) {
	share := s.reading[c]
	var size, total int64
	for _, r := range runs {
		size, total = max(size, r.end-r.off), total+r.end-r.off
	}
	if size > smallRun {
		held = share.Fit(min(2*size, total)) // one run is delivered while the next is read
		if !share.TakeSoon(ctx, held) {
			return smallRuns(runs), 1, 0
		}
	}
	for readers = 1; readers < min(s.cfg.Readers, len(runs)); readers++ {
		more := min(size, total-held)
		if !share.TryTake(more) {
			break
		}
		held += more
	}
	return runs, readers, held
}

// smallRuns cuts runs into ones of at most smallRun bytes or one blob.
func smallRuns(runs []run) (out []run) {
	for _, r := range runs {
		for i, p := range r.places {
			next := runOf(p)
			next.cached = r.cached
			if i == 0 || next.end-out[len(out)-1].off > smallRun {
				out = append(out, next)
			} else {
				out[len(out)-1].extend(next)
			}
		}
	}
	return out
}

// extend appends a later run of the same pack.
func (r *run) extend(next run) {
	r.places = append(r.places, next.places...)
	r.end = max(r.end, next.end)
	r.wanted += next.wanted
}
