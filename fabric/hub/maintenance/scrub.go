package maintenance

import (
	"context"
	"fmt"
	"sort"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/pack"
)

// The clock determines scrub's position: a third into the period, it is a third of the way through the packs. So it
// reads evenly, and needs no state across restarts and leader changes.

// scrubState is scrub's state since the Collector started.
type scrubState struct {
	begun bool
	round int64  // number of the current period
	last  uint64 // number of the last pack read

	bytes, bad, lost atomic.Int64 // read without a lock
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
	end, err := c.begin()
	if err != nil {
		return err
	}
	defer end()
	all := c.packs(namespace.PackWhole, namespace.PackBad)
	if len(all) == 0 {
		return nil
	}
	now := time.Duration(c.now())
	round := int64(now / c.cfg.ScrubEvery)
	due := int(float64(now%c.cfg.ScrubEvery) / float64(c.cfg.ScrubEvery) * float64(len(all)-1))
	s := &c.scrub
	if !s.begun {
		s.begun, s.round, s.last = true, round, all[due].Number
	}
	for budget := c.cfg.ScrubBytes; ; {
		next := after(all, s.last)
		if next == len(all) && s.round < round {
			s.round, s.last, next = round, 0, 0
		}
		if next > due && s.round >= round {
			return nil
		}
		p := all[next]
		if budget <= 0 {
			c.deps.Slog.Warn("scrub is falling behind its schedule", "pack", p.Number, "due", all[due].Number)
			return nil
		}
		if _, _, err := c.verify(ctx, p, namespace.PackWhole); err != nil {
			return err
		}
		s.last, budget = p.Number, budget-p.Size
	}
}

// after returns the index of the first pack with a greater number.
func after(all []namespace.Pack, number uint64) int {
	return sort.Search(len(all), func(i int) bool { return all[i].Number > number })
}

// Verified is what one call of Verify did.
type Verified struct {
	Last       uint64   // pack number after which the next call continues
	Read, Left int64    // bytes
	Bad        []string // keys
}

// Verify scrubs on demand. It reads up to Config.ScrubBytes of the packs after last.
func (c *Collector) Verify(ctx context.Context, last uint64, onlyBad bool) (v Verified, err error) {
	end, err := c.begin()
	if err != nil {
		return v, err
	}
	defer end()
	all := c.packs(namespace.PackWhole, namespace.PackBad)
	for _, p := range all[after(all, last):] {
		if onlyBad && p.State != namespace.PackBad {
			continue
		}
		if v.Read >= c.cfg.ScrubBytes {
			v.Left += p.Size
			continue
		}
		_, bad, err := c.verify(ctx, p, namespace.PackWhole)
		if err != nil {
			return v, err
		}
		if v.Last, v.Read = p.Number, v.Read+p.Size; bad {
			v.Bad = append(v.Bad, p.Key)
		}
	}
	return v, nil
}

// verify reads one pack, returns its intact blobs, and logs its state as bad or else as ifGood. A worn pack stays worn.
// An error says nothing about the pack.
func (c *Collector) verify(ctx context.Context, p namespace.Pack, ifGood namespace.PackState) (blobs []storage.Blob, bad bool, err error) {
	object := make([]byte, p.Size)
	for range 2 { // the damage may have happened in transit
		if err = c.deps.Bucket.Get(ctx, p.Key, 0, object); err == nil {
			blobs, err = c.intactBlobs(object)
		}
		if bad = damaged(err); !bad {
			break
		}
	}
	if err != nil && !bad {
		return nil, false, err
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
