package hubnode

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/adminop"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/jobs"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
)

// A namespace's meter rests for meterEvery, or meterRest times as long as its last measurement took if that is longer.
const (
	meterEvery = time.Minute
	meterRest  = 100
)

func meterSchedule(e *env, s *serving.Namespace) jobs.Schedule {
	m := &s.Meter
	var took time.Duration
	return jobs.Schedule{
		Leads: jobs.Leads(s.Log), Every: meterEvery, Wake: m.Wake,
		Follow: func() { m.Latest.Store(nil) },
		Next:   func() time.Duration { return max(meterEvery, meterRest*took) },
		Round: func(ctx context.Context) error {
			began := e.deps.Boot()
			measureSpace(ctx, e, s)
			took = e.deps.Boot().Sub(began)
			return nil
		},
	}
}

// measureSpace keeps the old figures if a manifest cannot be read. The bucket's faults have findings of their own.
func measureSpace(ctx context.Context, e *env, s *serving.Namespace) {
	at := e.deps.Now()
	u, err := s.Collector.Usage(ctx, e.cfg.Backup.Every.Duration*time.Duration(e.cfg.Backup.Keep))
	if err != nil {
		if ctx.Err() == nil {
			e.slog.Info("cannot measure the space in the bucket; will retry", "namespace", s.Info.Name, "err", err)
		}
		return
	}
	space := &admin.BucketSpace{
		Namespace: s.Info.Name, Measured: at.UTC(),
		Live: u.Live, Snapshots: u.Snapshots, Backups: u.Backups, Garbage: u.Garbage, Fragments: u.Fragments,
	}
	if u.FreedBy != 0 {
		space.FreedBy = adminop.TimeOf(u.FreedBy).UTC()
	}
	s.Meter.Latest.Store(space)
}
