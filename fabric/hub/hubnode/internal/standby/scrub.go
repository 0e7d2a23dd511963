package standby

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/fabric/hub/maintenance"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
)

// The standby scrubs its own bucket, because the hub would have to read all of it across regions. The period of hub.scrub has
// scrubSlots slots, and a pack's number says in which it is read. So the scrub needs no state across restarts.
const scrubSlots = 720

const (
	// maxBadPacks bounds the packs of a namespace that wait for the hub to copy them again.
	maxBadPacks = 32
	// maxScrubRequests bounds the packs that are read at once.
	maxScrubRequests = 64
	// scrubTimeout bounds how long a bucket that hangs can delay a promotion.
	scrubTimeout = 20 * time.Second
)

// scrubber verifies the packs of one namespace.
type scrubber struct {
	slot      int64 // the last one whose packs were queued, counted from 1970
	queue     []string
	bad       []string
	rechecked time.Time
}

// scrub reads the packs that are due, for about as long as the standby rests. A failure does not keep it from following.
func (s *Standby) scrub(ctx context.Context) {
	c, began := &s.copy, s.deps.Now()
	bounded, cancel := context.WithTimeout(ctx, scrubTimeout)
	defer cancel()
	cfg := maintenance.Config{ScrubEvery: c.cfg.Scrub.Duration, ScrubBytes: c.cfg.ScrubBudget.Bytes}.WithDefaults()
	var err error
	c.scrubs++
	for i := range c.groups {
		g := c.groups[(i+c.scrubs)%len(c.groups)]
		if g.stream == replica.System || g.State() == nil {
			g.scrub = scrubber{}
			continue
		}
		g.queuePacks(began, cfg.ScrubEvery)
		g.idle = g.idle && len(g.scrub.queue) == 0
		budget := float64(cfg.ScrubBytes) * replica.FollowEvery.Minutes()
		for err == nil && budget > 0 && len(g.scrub.queue) > 0 && s.deps.Now().Sub(began) < replica.FollowEvery {
			var size int64
			size, err = g.scrubNext(bounded, c.replica.Plain, min(scrubWindow(cfg.ScrubBytes), int64(budget)+1))
			budget -= float64(size)
		}
	}
	if err != nil && s.scrubError == "" && ctx.Err() == nil {
		s.deps.Log.Warn("cannot scrub the standby's bucket", "err", err)
	}
	s.scrubError = ""
	if err != nil {
		s.scrubError = "cannot scrub the standby's bucket: " + err.Error()
	}
}

// queuePacks queues the packs whose slots have begun, and now and then the bad ones, which the hub may have repaired.
func (g *copiedGroup) queuePacks(now time.Time, period time.Duration) {
	s := &g.scrub
	if slot := now.UnixNano() / max(int64(period/scrubSlots), 1); len(s.queue) == 0 && slot != s.slot {
		begun := slot - cmp.Or(s.slot, slot-1)
		s.slot = slot
		v, done := g.State().View()
		defer done()
		for p := range namespace.Packs(v) {
			if (slot+scrubSlots-int64(p.Number%scrubSlots))%scrubSlots < begun {
				s.queue = append(s.queue, p.Key)
			}
		}
	}
	if now.Sub(s.rechecked).Abs() >= 12*replica.FollowEvery {
		s.rechecked = now
		s.queue = slices.Concat(s.bad, slices.DeleteFunc(s.queue, func(key string) bool { return slices.Contains(s.bad, key) }))
	}
}

// scrubWindow returns how many bytes are read at once, given the budget for a minute. S3 takes a quarter of a second for a pack,
// and the standby scrubs for half of the time, so a second's worth keeps up.
func scrubWindow(budget int64) int64 { return min(max(budget/60, 32<<20), 1<<30) }

// scrubNext verifies the first packs of the queue, until they have window bytes, and returns how much it has read.
func (g *copiedGroup) scrubNext(ctx context.Context, b storage.Bucket, window int64) (size int64, err error) {
	v, done := g.State().View()
	packs, size := g.scrub.takePacks(window, func(key string) namespace.Pack {
		p, _ := namespace.FindPack(v, key)
		return p
	})
	done()
	return size, g.scrub.verify(packs, func(p namespace.Pack) (bool, error) { return hubbucket.IsIntact(ctx, b, g.namespace.Info, p) })
}

// takePacks takes packs from the queue until they have window bytes. It leaves out those that need no check.
func (s *scrubber) takePacks(window int64, find func(key string) namespace.Pack) (packs []namespace.Pack, size int64) {
	for len(s.queue) > 0 && size < window && len(packs) < maxScrubRequests {
		key := s.queue[0]
		s.queue = s.queue[1:]
		p := find(key)
		if hubbucket.InUse(p) && p.State != namespace.PackBad { // the hub reports a bad one, and has no better copy
			packs, size = append(packs, p), size+p.Size
		} else {
			s.noteVerdict(key, true)
		}
	}
	return packs, size
}

// verify checks packs, all at once. One that cannot be read goes to the end of the queue.
func (s *scrubber) verify(packs []namespace.Pack, isIntact func(namespace.Pack) (bool, error)) error {
	intact, errs := make([]bool, len(packs)), make([]error, len(packs))
	var reads sync.WaitGroup
	for i, p := range packs {
		reads.Go(func() { intact[i], errs[i] = isIntact(p) })
	}
	reads.Wait()
	for i, p := range packs {
		if errs[i] != nil {
			s.queue = append(s.queue, p.Key)
		} else {
			s.noteVerdict(p.Key, intact[i])
		}
	}
	return cmp.Or(errs...)
}

func (s *scrubber) noteVerdict(key string, intact bool) {
	s.bad = slices.DeleteFunc(s.bad, func(other string) bool { return other == key })
	if !intact && len(s.bad) < maxBadPacks {
		s.bad = append(s.bad, key)
	}
}
