package fuse

import (
	"context"
	"os"
	"strings"
	"time"

	"github.com/spokefs/spokefs/internal/mountinfo"
)

// A snapshot's mount turns to no-open by itself where that takes nothing away. The kernel has no way back.
// docs/internals/fuse.md has the reasons.

// chooseEvery is the least time between two checks. A catalogue may come later, and so may a remount.
const chooseEvery = 2 * time.Second

// opensJudge is a view that knows whether the node depends on seeing each open.
type opensJudge interface {
	NeedsOpens(ctx context.Context) bool
}

// noteOpen makes chooseNoOpen check again, so that an idle mount costs nothing.
func (f *files) noteOpen() {
	select {
	case f.opened <- struct{}{}:
	default:
	}
}

// chooseNoOpen returns when the mount has no-open, or ctx has ended.
func (f *files) chooseNoOpen(ctx context.Context, place Place) {
	for !f.noOpen.Load() {
		select {
		case <-f.opened:
		case <-ctx.Done():
			return
		}
		if f.mayStopOpens(ctx, place) && f.stopOpens() == nil {
			f.log.Info("a snapshot's mount has turned to no-open", "portal", f.portal.Name(), "dir", place.Dir)
			return
		}
		select {
		case <-time.After(chooseEvery):
		case <-ctx.Done():
		}
	}
}

func (f *files) mayStopOpens(ctx context.Context, place Place) bool {
	judge, ok := f.asRoot().(opensJudge)
	return ok && !f.portal.Policy().Audit && refusesWrites(place) && !judge.NeedsOpens(ctx)
}

// stopOpens makes the next open the last that the kernel sends.
func (c *connection) stopOpens() error {
	if c.handover != nil {
		if err := c.handover.table.SetNoOpen(); err != nil {
			return err
		}
	}
	c.noOpen.Store(true)
	return nil
}

// refusesWrites reports whether the kernel refuses opens for writing in all mounts of a file system, also in containers.
func refusesWrites(p Place) bool {
	table, _ := os.ReadFile(mountTable)
	for _, m := range mountinfo.Parse(string(table)) {
		if m.Device == p.Dev {
			return strings.HasPrefix(m.Options+",", "ro,")
		}
	}
	return false
}
