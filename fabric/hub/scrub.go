package hub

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

// Where scrub is, the clock says: at a third of the period, at a third of the packs' numbers. So it
// needs no memory over restarts and changes of leader, and reads evenly.

// scrubbed is what scrub did since the Collector started.
type scrubbed struct {
	begun bool
	round int64  // the period that it is in
	last  uint64 // pack number

	bytes, bad, lost atomic.Int64 // read without a lock
}

// Scrubbed is how far scrub is.
type Scrubbed struct {
	Bytes int64 // read since this node started
	Bad   int64 // packs found missing or damaged since then
	Lost  int64 // blobs in use that are not healed yet
}

// Scrubbed tells how far scrub is.
func (c *Collector) Scrubbed() Scrubbed {
	return Scrubbed{c.scrub.bytes.Load(), c.scrub.bad.Load(), c.scrub.lost.Load()}
}

// Scrub reads and verifies the packs that are due since the last call, within a budget of bytes. What
// is left over goes on with the next call.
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
			c.deps.Slog.Warn("scrub does not keep up: more than its budget is due", "pack", p.Number, "due", all[due].Number)
			return nil
		}
		if _, _, err := c.verify(ctx, p, namespace.PackWhole); err != nil {
			return err
		}
		s.last, budget = p.Number, budget-p.Size
	}
}

// after is the place of the first pack with a greater number.
func after(all []namespace.Pack, number uint64) int {
	return sort.Search(len(all), func(i int) bool { return all[i].Number > number })
}

// Verified is what one call of Verify did.
type Verified struct {
	Last       uint64   // number of the pack after which the next call goes on
	Read, Left int64    // bytes
	Bad        []string // keys
}

// Verify is scrub out of turn: it reads the packs after last, ScrubBytes of them.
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

// verify reads one pack, gives its intact blobs, and logs that it is bad, or else in the state ifGood;
// a worn one stays worn. An error says nothing of the pack.
func (c *Collector) verify(ctx context.Context, p namespace.Pack, ifGood namespace.PackState) (blobs []storage.Blob, bad bool, err error) {
	object := make([]byte, p.Size)
	for range 2 { // the damage may have been on the way
		if err = c.deps.Bucket.Get(ctx, p.Key, 0, object); err == nil {
			blobs, err = c.good(object)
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
		c.deps.Slog.Error("a pack is missing or damaged", "pack", p.Key, "err", err)
	case bad, p.State == ifGood, p.State == namespace.PackWorn:
		return blobs, bad, nil
	case p.State == namespace.PackBad:
		c.deps.Slog.Info("a pack is good again", "pack", p.Key)
	}
	_, err = c.propose(ctx, &namespace.SetPacks{Packs: []uint64{p.Number}, State: state})
	return blobs, bad, err
}

// good returns the blobs of an object that are what their refs say; the error is for the others.
func (c *Collector) good(object []byte) (blobs []storage.Blob, bad error) {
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
