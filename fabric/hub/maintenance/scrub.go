package maintenance

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/bufpool"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/pack"
)

// The clock determines scrub's position: a third into the period, it is a third of the way through the packs. So it
// reads evenly, and needs no state across restarts and leader changes.

// scrubState is scrub's state since the Collector started. Collector.repairing guards it.
type scrubState struct {
	begun bool   // round and last have been set from the clock since this node began to lead
	round int64  // number of the current period
	last  uint64 // number of the last pack read

	lastEarly uint64 // number of the last pack that scrubUnverified has passed

	packs   int           // in all, as last counted
	passed  int           // those up to last
	counted time.Duration // when, by the clock

	bytes, bad, lost atomic.Int64 // as in Scrubbed; they need no lock
}

// Scrubbed is scrub's progress.
type Scrubbed struct {
	Bytes int64 // read since this node started
	Bad   int64 // packs found missing or damaged since then
	Lost  int64 // live blobs that are not healed yet
}

// Scrubbed returns scrub's progress.
func (c *Collector) Scrubbed() Scrubbed {
	return Scrubbed{c.scrub.bytes.Load(), c.scrub.bad.Load(), c.scrub.lost.Load()}
}

// Scrub reads and verifies the packs that have become due since the last call, up to Config.ScrubBytes. The next call
// continues with the rest.
func (c *Collector) Scrub(ctx context.Context) error {
	end, err := c.begin(&c.repairing)
	if err != nil {
		return err
	}
	defer end()
	return errors.Join(c.scrubUnverified(ctx), c.scrubInTurn(ctx))
}

func (c *Collector) scrubInTurn(ctx context.Context) error {
	s, now := &c.scrub, time.Duration(c.now())
	if s.packs < manyPacks || (now-s.counted).Abs() >= recountEvery {
		c.countPacks(now)
	}
	if s.packs == 0 {
		return nil
	}
	round := int64(now / c.cfg.ScrubEvery)
	due := int(float64(now%c.cfg.ScrubEvery) / float64(c.cfg.ScrubEvery) * float64(s.packs-1))
	if !s.begun || s.round > round { // the clock may have been ahead
		s.begun, s.round, s.passed = true, round, 0
		c.eachPack(0, namespace.PackWhole, func(p namespace.Pack) bool {
			s.last, s.passed = p.Number, s.passed+1
			return s.passed <= due
		})
	}
	for budget := c.cfg.ScrubBytes; ; {
		most := math.MaxInt // the rest of an earlier round is due
		if s.round >= round {
			most = due + 1 - s.passed
		}
		packs, more := c.nextPacks(s.last, namespace.PackWhole, most, budget)
		noneLeft := !more && len(packs) == 0
		switch {
		case noneLeft && s.round < round:
			s.round, s.last, s.passed = round, 0, 0
			continue
		case noneLeft || most <= 0:
			return nil
		case budget <= 0:
			c.deps.Slog.Warn("scrub is falling behind its schedule", "packs_read", s.passed, "packs_due", due+1)
			return nil
		}
		verdicts, err := c.scrubPacks(ctx, packs)
		for _, p := range packs[:len(verdicts)] {
			s.last, s.passed, budget = p.Number, s.passed+1, budget-p.Size
		}
		if err != nil {
			return err
		}
	}
}

// From manyPacks on, the packs are counted only every recountEvery. The pace need not be exact.
const (
	manyPacks    = 10_000
	recountEvery = time.Hour
)

func (c *Collector) countPacks(now time.Duration) {
	s := &c.scrub
	s.packs, s.passed, s.counted = 0, 0, now
	c.eachPack(0, namespace.PackWhole, func(p namespace.Pack) bool {
		s.packs++
		if p.Number <= s.last {
			s.passed++
		}
		return true
	})
}

// eachPack visits the packs after a number whose state is from first to PackBad, until visit returns false.
func (c *Collector) eachPack(last uint64, first namespace.PackState, visit func(namespace.Pack) bool) {
	c.view(func(v kv.View) {
		for p := range namespace.PacksFrom(v, last) {
			hasWantedState := p.State >= first && p.State <= namespace.PackBad
			if p.Number <= last || !hasWantedState {
				continue
			}
			goesOn := visit(p)
			if !goesOn {
				return
			}
		}
	})
}

// nextPacks returns the first packs that eachPack would visit, until there are so many or their bytes reach a budget.
// more reports whether others follow.
func (c *Collector) nextPacks(last uint64, first namespace.PackState, most int, budget int64) (packs []namespace.Pack, more bool) {
	const maxListed = 4096
	c.eachPack(last, first, func(p namespace.Pack) bool {
		more = len(packs) >= min(most, maxListed) || budget <= 0
		if !more {
			packs, budget = append(packs, p), budget-p.Size
		}
		return !more
	})
	return packs, more
}

// Verified is what one call of Verify did.
type Verified struct {
	Last       uint64   // pack number after which the next call continues
	Read, Left int64    // bytes
	Bad        []string // keys
}

// Verify scrubs on demand. It reads up to Config.ScrubBytes of the packs after last.
func (c *Collector) Verify(ctx context.Context, last uint64, onlyBad bool) (v Verified, err error) {
	end, err := c.begin(&c.repairing)
	if err != nil {
		return v, err
	}
	defer end()
	first := namespace.PackWhole
	if onlyBad {
		first = namespace.PackBad
	}
	for v.Read < c.cfg.ScrubBytes {
		packs, _ := c.nextPacks(last, first, math.MaxInt, c.cfg.ScrubBytes-v.Read)
		if len(packs) == 0 {
			return v, nil
		}
		verdicts, err := c.scrubPacks(ctx, packs)
		for i, bad := range verdicts {
			p := packs[i]
			last, v.Last, v.Read = p.Number, p.Number, v.Read+p.Size
			if bad {
				v.Bad = append(v.Bad, p.Key)
			}
		}
		if err != nil {
			return v, err
		}
	}
	c.eachPack(last, first, func(p namespace.Pack) bool {
		v.Left += p.Size
		return true
	})
	return v, nil
}

// scrubWindow returns how many bytes scrub reads at once: its budget's rate times half a second, which is twice what S3 takes
// for a pack.
func (c *Collector) scrubWindow() int64 {
	const least, most = 32 << 20, 1 << 30
	return min(max(int64(float64(c.cfg.ScrubBytes)/c.cfg.Look.Seconds()/2), least), most)
}

// scrubPacks verifies packs, several at once. It reports for each whether it is bad, up to the first that could not be read.
func (c *Collector) scrubPacks(ctx context.Context, packs []namespace.Pack) (bad []bool, err error) {
	window := c.scrubWindow()
	memory := semaphore.NewWeighted(window)
	bad, errs := make([]bool, len(packs)), make([]error, len(packs))
	var reads sync.WaitGroup
	var failed atomic.Bool
	for i, p := range packs {
		size := min(max(p.Size, window/int64(c.cfg.Requests)), window)
		errs[i] = memory.Acquire(ctx, size)
		if errs[i] != nil || failed.Load() {
			break
		}
		reads.Go(func() {
			defer memory.Release(size)
			bad[i], errs[i] = c.scrubPack(ctx, p)
			if errs[i] != nil {
				failed.Store(true)
			}
		})
	}
	reads.Wait()
	for i, err := range errs {
		if err != nil {
			return bad[:i], err
		}
	}
	return bad, nil
}

// scrubPack is verify for a caller that does not need the blobs.
func (c *Collector) scrubPack(ctx context.Context, p namespace.Pack) (bad bool, err error) {
	object := bufpool.Get(int(p.Size))
	defer bufpool.Put(object)
	_, bad, err = c.verify(ctx, p, namespace.PackWhole, *object)
	return bad, err
}

// verify reads one pack into object, returns its intact blobs, and logs its state as bad or else as ifGood. A worn pack
// stays worn. An error says nothing about the pack.
func (c *Collector) verify(
	ctx context.Context, p namespace.Pack, ifGood namespace.PackState, object []byte,
) (blobs []storage.Blob, bad bool, err error) {
	for range 2 { // the damage may have happened in transit
		err = c.deps.Bucket.Get(ctx, p.Key, 0, object)
		if err == nil {
			blobs, err = c.intactBlobs(object)
		}
		bad = damaged(err)
		if !bad {
			break
		}
	}
	if err != nil && !bad {
		return nil, false, err
	}
	if bad && !c.inUse(p.Number) { // a collection has taken it meanwhile
		return nil, false, nil
	}
	c.scrub.bytes.Add(p.Size)
	state := ifGood
	switch {
	case bad && p.State != namespace.PackBad:
		state = namespace.PackBad
		c.scrub.bad.Add(1)
		c.deps.Slog.Error("pack is missing or damaged", "pack", p.Key, "err", err)
	case bad, p.State == ifGood, p.State == namespace.PackWorn:
		return blobs, bad, nil
	case p.State == namespace.PackBad:
		c.deps.Slog.Info("pack is intact again", "pack", p.Key)
	}
	_, err = c.propose(ctx, &namespace.SetPacks{Packs: []uint64{p.Number}, State: state})
	return blobs, bad, err
}

func (c *Collector) inUse(number uint64) (yes bool) {
	c.view(func(v kv.View) {
		p, ok := namespace.GetPack(v, number)
		yes = ok && p.State < namespace.PackCondemned
	})
	return yes
}

// intactBlobs returns the blobs of a pack that match their digests, and an error if there are others.
func (c *Collector) intactBlobs(object []byte) (blobs []storage.Blob, bad error) {
	entries, err := pack.Read(object)
	if err != nil {
		return nil, err
	}
	var scratch []byte
	for _, e := range entries {
		b := storage.Blob{Ref: e.Ref, Kind: e.Kind, Form: e.Form, Data: object[e.Off : e.Off+e.Len]}
		raw, err := c.deps.Hasher.Verify(b, scratch)
		if err != nil {
			bad = fmt.Errorf("%v: %w", err, storage.ErrCorrupt)
			continue
		}
		if b.Form != storage.Raw {
			scratch = raw
		}
		blobs = append(blobs, b)
	}
	return blobs, bad
}
