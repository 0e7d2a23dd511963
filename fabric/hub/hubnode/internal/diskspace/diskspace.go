// Package diskspace watches the disk with a hub node's metadata. A node that cannot write its Raft log must stop, and even
// reads add to that log. So the node refuses growth while some space is left, and holds a reserve against other programs.
package diskspace

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage/disk"
)

const checkEvery = time.Second

// limits are amounts of free space, in bytes.
type limits struct{ warn, resume, refuse, exhausted, reserve int64 }

// limitsFor returns the limits of a disk of a size. Releasing the reserve is not enough to resume.
func limitsFor(total int64) limits {
	refuse := min(max(total/50, 32<<20), 512<<20)
	reserve := min(refuse, 128<<20)
	return limits{warn: 4 * refuse, resume: refuse + 2*reserve, refuse: refuse, exhausted: reserve * 3 / 4, reserve: reserve}
}

// reading is the outcome of a check.
type reading struct {
	limits
	free  int64
	space hub.Space
}

// next returns the reading that follows r.
func (r reading) next(total, free int64) reading {
	n := reading{limits: limitsFor(total), free: free}
	switch {
	case free < n.exhausted:
		n.space = hub.SpaceExhausted
	case free < n.refuse, free < n.resume && r.space != hub.SpaceEnough:
		n.space = hub.SpaceShort
	}
	return n
}

// Watcher knows how much space is left. The zero value reports enough.
type Watcher struct {
	last atomic.Pointer[reading]
}

func (w *Watcher) reading() reading {
	if r := w.last.Load(); r != nil {
		return *r
	}
	return reading{}
}

// Space implements hub.Deps.Space.
func (w *Watcher) Space() hub.Space { return w.reading().space }

// Low reports whether the operator should add space.
func (w *Watcher) Low() bool {
	r := w.reading()
	return r.free < r.warn
}

// Problem describes a lack of space, or returns "".
func (w *Watcher) Problem() string {
	r := w.reading()
	left := fmt.Sprintf("the disk with the hub's metadata has %d MiB left", r.free>>20)
	switch {
	case r.space != hub.SpaceEnough:
		return fmt.Sprintf("%s: the node refuses new files and uploads until %d MiB are free", left, r.resume>>20)
	case r.free < r.warn:
		return fmt.Sprintf("%s: below %d MiB the node will refuse new files and uploads", left, r.refuse>>20)
	}
	return ""
}

// Run watches the disk of dir until ctx ends.
func (w *Watcher) Run(ctx context.Context, dir disk.Dir, log *slog.Logger) {
	if dir.Path() == "" { // it is in memory
		return
	}
	held := &reserve{dir: dir}
	defer held.release()
	for {
		w.check(held, log)
		if !retry.Sleep(ctx, checkEvery) {
			return
		}
	}
}

func (w *Watcher) check(held *reserve, log *slog.Logger) {
	total, free, err := held.dir.Usage()
	if err != nil || total == 0 { // the file system does not tell
		return
	}
	before := w.reading()
	now := before.next(total, free)
	if now.space != hub.SpaceEnough {
		now = now.next(total, free+held.release())
	} else if free >= now.resume {
		if err := held.take(now.reserve); err != nil && !errors.Is(err, errors.ErrUnsupported) {
			log.Warn("cannot reserve space on the disk with the hub's metadata", "err", err)
		}
	}
	w.last.Store(&now)
	switch {
	case now.space > before.space:
		log.Error("the disk with the hub's metadata is nearly full; refusing new files and uploads", "free", now.free)
	case now.space < before.space && now.space == hub.SpaceEnough:
		log.Info("the disk with the hub's metadata has room again", "free", now.free)
	}
}
