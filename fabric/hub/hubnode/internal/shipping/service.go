// Package shipping copies the groups that a node leads to the hub's own bucket (ownlog.go) and to the standby's. It also hands
// over in a planned switch (handover.go), stops a hub that its standby has replaced (fence.go), and saves what that one lacks
// (replaced.go).
package shipping

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/jobs"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/systemgroup"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/storage/disk"
)

// Node is the hub node that a Service works for.
type Node struct {
	System     *systemgroup.Group
	Namespaces *serving.Set
	Bucket     *hubbucket.Layers // the hub's own
	CA         *identity.CA
	Joined     bool // the node did not found the hub

	// Backup saves the metadata to the hub's own bucket.
	Backup func(context.Context) (name string, _ error)
	// Dial returns a client of another hub with the same authority, with the rights of a hub's own spoke.
	Dial func(addr string) (*wire.Client, error)
	// Fail ends the node.
	Fail func(error)
}

// env is what the parts of a Service share. Nothing changes after Open.
type env struct {
	cfg  *config.Hub
	deps host.Host
	dir  disk.Dir // the data directory
	slog *slog.Logger
	node Node
}

// Service copies the groups that this node leads to the two buckets. No change ever waits for it.
type Service struct {
	*env
	Fence *Fence

	standby    *standbyBucket
	jobs       *jobs.Runner
	hopeless   hopelessPacks
	shipments  shipments
	ownLogs    sync.Map // for each stream of the hub's own log, the *replica.Shipper that has last resumed it
	lastReport sharedReport
	pulsing    *jobs.Tracker
	lostPulses atomic.Int64 // how often this node has missed its last pulse
}

// New returns a Service, also for a hub without a standby. Until Open, only Fence.Replaced may be called.
func New(cfg *config.Hub, dir disk.Dir, h host.Host, runner *jobs.Runner) *Service {
	e := &env{cfg: cfg, deps: h, dir: dir, slog: h.Log}
	b := &standbyBucket{env: e}
	pulsing := runner.Track(jobs.Job{Name: "tell the standby what is idle"})
	return &Service{env: e, jobs: runner, standby: b, pulsing: pulsing, Fence: &Fence{env: e, standby: b}}
}

// Open refuses to start a hub that was replaced. The caller then runs Fence.Watch and Pulse, and Run for each group.
func (sh *Service) Open(ctx context.Context, n Node) error {
	sh.node = n
	if err := sh.standby.open(ctx); err != nil {
		return err
	}
	return sh.Fence.open(ctx)
}

// Bars returns why a namespace must not be copied to the standby, or "".
func (sh *Service) Bars(name string) string {
	v, done := sh.node.System.State.View()
	defer done()
	rule, _ := system.GetRule(v, name)
	return rule.Rule.Bars(sh.cfg.Standby.Labels())
}
