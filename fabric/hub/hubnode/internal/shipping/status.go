package shipping

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/jobs"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
)

// Shipment is what is known of one group's stream while this node leads the group.
type Shipment struct {
	group  *shippedGroup
	since  time.Time
	Barred string // why a residency rule keeps it from the standby

	copying, tidying *jobs.Tracker

	latest  atomic.Pointer[replica.Shipper]
	earlier atomic.Pointer[replica.Shipper] // the last one before that which had read the stream
	running atomic.Pointer[replica.Shipper] // latest, between its Resume and its failure
	leftOut atomic.Pointer[replica.Shipper] // the one that has taken a barred namespace out of the replica
	report  atomic.Pointer[replica.Report]  // the standby's; only for the system group
}

// Running returns the group's shipper, or nil while that has failed or has not resumed yet.
func (s *Shipment) Running() *replica.Shipper { return s.running.Load() }

func (s *Shipment) use(next *replica.Shipper) {
	if last := s.latest.Load(); last != nil {
		if _, known := last.AsOf(); known {
			s.earlier.Store(last)
		}
	}
	s.latest.Store(next)
}

// AsOf is replica.Shipper.AsOf across failures.
func (s *Shipment) AsOf() (_ time.Time, known bool) {
	for _, shipper := range []*replica.Shipper{s.latest.Load(), s.earlier.Load()} {
		if shipper == nil {
			continue
		}
		if at, known := shipper.AsOf(); known {
			return at, true
		}
	}
	return time.Time{}, false
}

// shipments are those of the groups that this node leads.
type shipments struct {
	mu       sync.Mutex
	byStream map[string]*Shipment
}

func (all *shipments) add(s *Shipment) (remove func()) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byStream == nil {
		all.byStream = map[string]*Shipment{}
	}
	all.byStream[s.group.Stream] = s
	return func() {
		all.mu.Lock()
		defer all.mu.Unlock()
		delete(all.byStream, s.group.Stream)
	}
}

// Shipments returns those of the groups that this node leads, by namespace, so the system group comes first.
func (sh *Service) Shipments() []*Shipment {
	all := &sh.shipments
	all.mu.Lock()
	defer all.mu.Unlock()
	return slices.SortedFunc(maps.Values(all.byStream), func(a, b *Shipment) int {
		return cmp.Compare(a.group.Namespace, b.group.Namespace)
	})
}

// Status returns nil if the hub has no standby.
func (sh *Service) Status() *admin.StandbyStatus {
	if !sh.cfg.Standby.Enabled() {
		return nil
	}
	now := sh.deps.Now()
	out := &admin.StandbyStatus{Address: sh.cfg.Standby.Address, Copied: sh.standby.copier.Copied(), Paused: sh.Fence.paused()}
	for _, s := range sh.Shipments() {
		out.Error = cmp.Or(out.Error, s.copying.Failure(), s.tidying.Failure(), sh.pulsing.Failure())
		if s.Barred != "" {
			out.LeftOut = append(out.LeftOut, s.group.Namespace)
			continue
		}
		at, known := s.AsOf()
		if at.IsZero() && known && s.group.Namespace != "" {
			out.Copying = append(out.Copying, s.group.Namespace)
		}
		if at.IsZero() {
			at = s.since
			out.Incomplete = true
		}
		out.Lag = max(out.Lag, now.Sub(at))
		if s.group.Namespace == "" {
			s.describeReport(out, now)
		}
	}
	return out
}

func (s *Shipment) describeReport(out *admin.StandbyStatus, now time.Time) {
	out.Silent = now.Sub(s.since)
	if r := s.report.Load(); r != nil && !r.At.IsZero() {
		out.LastReport = r.At
		out.ReportError = r.Problem()
		out.Silent = max(0, now.Sub(r.At))
	}
}
