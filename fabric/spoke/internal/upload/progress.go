package upload

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/internal/stall"
)

// progressEvery is how often a caller that waits is told of progress.
const progressEvery = time.Second

// ReportProgress tells the watchdog of ctx, if there is one, whenever uploads have advanced. Those of all files count, because they
// take turns. stop must be called.
func (u *Uploader) ReportProgress(ctx context.Context) (stop func()) {
	report := stall.Reporter(ctx)
	if report == nil {
		return func() {}
	}
	ctx, stop = context.WithCancel(ctx)
	before := u.Progress()
	go func() {
		for retry.Sleep(ctx, progressEvery) {
			now := u.Progress()
			if now != before && now != 0 {
				report()
			}
			before = now
		}
	}()
	return stop
}

// SlowLinkWindow returns the Window's bytes if the link may be slow, and otherwise 0. A far link counts as slow until it has shown
// its rate, because Link.IsLimit is misled by socket buffers and by a full CPU.
func (u *Uploader) SlowLinkWindow() int64 {
	mayBeSlow := u.Link.network() != nil && u.Link.isFar() || u.Link.IsLimit()
	if !mayBeSlow || u.Window.IsLargest() {
		return 0
	}
	return u.Window.Bytes()
}

// Progress returns a number that changes as uploads advance. One batch can take a slow link many seconds, so its bytes count too.
// It is 0 while uploads fail, because those are sent again and again.
func (u *Uploader) Progress() (count int64) {
	if network := u.Link.network(); network != nil {
		count = network.BytesSent()
	}
	u.outcomes.mu.Lock()
	defer u.outcomes.mu.Unlock()
	if u.outcomes.failing {
		return 0
	}
	return count + u.outcomes.stored
}
