package hub

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// correctClock sets the log's time back if a clock that was ahead has left it in the future.
func (n *Namespace) correctClock(ctx context.Context) error {
	var clock namespace.Clock
	n.view(func(v kv.View) { clock = namespace.GetClock(v) })
	now := fabric.Time(n.deps.Wall().UnixNano())
	ahead := time.Duration(clock.Now - now)
	if ahead <= namespace.ClockTolerance {
		return nil
	}
	n.deps.Slog.Warn("a hub node's clock was ahead of this one's; setting the namespace's time back", "by", ahead.Round(time.Second))
	return n.administer(ctx, &namespace.CorrectClock{To: now})
}

// clockDoubt is how long the wall clock must insist that a hold is over.
const clockDoubt = time.Hour

// holdWatch keeps a clock that jumps ahead from ending holds, which loses data. It times them by the boot clock too.
type holdWatch map[fabric.Ino]watchedHold

type watchedHold struct {
	since   fabric.Time    // of the marker
	seen    fabric.Instant // when this node first saw it held
	overdue fabric.Instant // since when the wall clock has said that it is overdue; now if it does not
}

// after returns the watch after another look at the markers, and the inodes whose hold is over: this node has seen all of
// it, or has seen it overdue for clockDoubt.
func (w holdWatch) after(marks []namespace.DirtyMark, wall fabric.Time, now fabric.Instant) (next holdWatch, over []fabric.Ino) {
	next = holdWatch{}
	for _, d := range marks {
		if !d.Held || d.Hold <= 0 {
			continue
		}
		h, known := w[d.Ino]
		if !known || h.since != d.Since {
			h = watchedHold{since: d.Since, seen: now, overdue: now}
		}
		switch {
		case !d.Overdue(wall):
			h.overdue = now
		case now.Sub(h.seen) >= d.Hold || now.Sub(h.overdue) >= clockDoubt:
			over = append(over, d.Ino)
		}
		next[d.Ino] = h
	}
	return next, over
}
