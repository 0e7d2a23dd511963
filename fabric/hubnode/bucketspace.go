package hubnode

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/adminop"
	"github.com/spokefs/spokefs/fabric/hubnode/internal/jobs"
)

// A spaceMeter rests for meterEvery, or meterRest times as long as its last measurement took if that is longer.
const (
	meterEvery = time.Minute
	meterRest  = 100
)

// spaceMeter has the leader's last measurement of a namespace's space in the bucket, so that a status costs nothing.
type spaceMeter struct {
	latest atomic.Pointer[admin.BucketSpace] // nil unless this node leads and has measured
	wake   chan struct{}                     // capacity 1
}

func (m *spaceMeter) measureSoon() {
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

func (m *spaceMeter) schedule(e *env, s *served) jobs.Schedule {
	var took time.Duration
	return jobs.Schedule{
		Leads: jobs.Leads(s.group.Log), Every: meterEvery, Wake: m.wake,
		Follow: func() { m.latest.Store(nil) },
		Next:   func() time.Duration { return max(meterEvery, meterRest*took) },
		Round: func(ctx context.Context) error {
			began := e.deps.Boot()
			m.measure(ctx, e, s)
			took = e.deps.Boot().Sub(began)
			return nil
		},
	}
}

// measure keeps the old figures if a manifest cannot be read. The bucket's faults have findings of their own.
func (m *spaceMeter) measure(ctx context.Context, e *env, s *served) {
	at := e.deps.Now()
	u, err := s.collector.Usage(ctx, e.cfg.Backup.Every.Duration*time.Duration(e.cfg.Backup.Keep))
	if err != nil {
		if ctx.Err() == nil {
			e.slog.Info("cannot measure the space in the bucket; will retry", "namespace", s.info.Name, "err", err)
		}
		return
	}
	space := &admin.BucketSpace{
		Namespace: s.info.Name, Measured: at.UTC(),
		Live: u.Live, Snapshots: u.Snapshots, Backups: u.Backups, Garbage: u.Garbage, Fragments: u.Fragments,
	}
	if u.FreedBy != 0 {
		space.FreedBy = adminop.TimeOf(u.FreedBy).UTC()
	}
	m.latest.Store(space)
}
