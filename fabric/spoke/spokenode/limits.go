package spokenode

import (
	"context"
	"log/slog"
	"time"

	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/transfer/wanlimit"
)

const (
	// egressFile holds the day's egress, in the data directory.
	egressFile = "egress"
	// saveEgressEvery bounds what a crash makes the budget forget.
	saveEgressEvery = 5 * time.Second
)

func wanLimits(c config.Limits) wanlimit.Limits {
	return wanlimit.Limits{Download: c.DownloadRate.BytesPerSecond, Upload: c.UploadRate.BytesPerSecond, DailyEgress: c.DailyEgress.Bytes}
}

// SetLimits changes the node's WAN limits while it runs. What it has used today still counts.
func (r *Remote) SetLimits(c config.Limits) { r.limiter.Set(wanLimits(c)) }

// loadEgress returns what an earlier process had used of the budget.
func loadEgress(dir disk.Dir, log *slog.Logger) (used wanlimit.Usage) {
	p, err := disk.ReadFile(dir, egressFile)
	if err == nil && len(p) > 0 {
		used, err = wanlimit.DecodeUsage(p)
	}
	if err != nil {
		log.Warn("cannot read today's egress; counting from zero", "err", err)
	}
	return used
}

// watchBudget logs what the budget stops, and saves its usage until ctx ends. Without a budget, usage is saved only
// then, so that an idle disk stays idle.
func (r *Remote) watchBudget(ctx context.Context) {
	var saved wanlimit.Usage
	var stage wanlimit.Stage
	failing := false
	for ctx.Err() == nil {
		retry.Sleep(ctx, saveEgressEvery)
		now := r.limiter.Status()
		if now.Stage != stage {
			stage = now.Stage
			logStage(r.slog, now)
		}
		if now.Usage == saved || now.DailyEgress == 0 && ctx.Err() == nil {
			continue
		}
		err := disk.WriteFile(r.Dir(), egressFile, now.Usage.Encode())
		if err == nil {
			saved = now.Usage
		} else if !failing {
			r.slog.Warn("cannot save today's egress; a restart would forget some of it", "err", err)
		}
		failing = err != nil
	}
}

func logStage(log *slog.Logger, s wanlimit.Status) {
	log = log.With("used", s.Bytes, "daily_egress", s.DailyEgress)
	switch s.Stage {
	case wanlimit.Open:
		log.Info("the daily egress budget has room again")
	case wanlimit.PrefetchStopped:
		log.Warn("prefetch has used its share of the daily egress budget, and stops until 00:00 UTC")
	case wanlimit.ReadsStopped:
		log.Error("the daily egress budget is used up; reads of uncached data fail until 00:00 UTC")
	}
}
