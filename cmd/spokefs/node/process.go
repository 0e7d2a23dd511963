package node

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/control/console"
	"github.com/spokefs/spokefs/cmd/spokefs/control/gateway"
	"github.com/spokefs/spokefs/cmd/spokefs/control/ops"
	"github.com/spokefs/spokefs/cmd/spokefs/control/usage"
	"github.com/spokefs/spokefs/cmd/spokefs/machine"
	"github.com/spokefs/spokefs/cmd/spokefs/node/internal/reload"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/audit"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub/hubnode"
	"github.com/spokefs/spokefs/fabric/spoke/hints/ownjobs"
	"github.com/spokefs/spokefs/fabric/spoke/hints/warmup"
	"github.com/spokefs/spokefs/fabric/spoke/spokenode"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/longlock"
	"github.com/spokefs/spokefs/protocols/fuse"
)

// Process is everything that one spokefs process runs: a hub with its colocated spoke, or a spoke. It implements
// ops.Node.
type Process struct {
	hubAdmin // refuses everything at a spoke

	version   string
	log       *slog.Logger
	started   time.Time
	hub       *hubnode.Hub      // nil at a spoke
	standby   *hubnode.Standby  // set in place of all other parts by Follow
	hubAddr   string            // on which it accepts spokes
	spoke     *spokenode.Node   // the hub's colocated spoke, or remote's
	remote    *spokenode.Remote // nil at a hub
	frontEnds *frontEnds
	guards    *guards
	nfs       nfsFront
	keeper    *keeper // nil unless mounts are kept
	keptOpens fuse.KeptOpens
	warmer    *warmup.Manager
	gateway   *gateway.Gateway
	audit     *audit.Log
	reloader  *reload.Reloader
	running   bool // Start has succeeded

	signInLinks *console.Links  // nil unless the node serves the admin API
	usage       *usage.Recorder // nil at a spoke
	machines    machineNames
	statusCalls statusCalls
	planDirs    ownjobs.Dirs

	startup startup
	monitor *monitor
	admin   *adminServer // nil until the socket is open

	refreshFailure atomic.Pointer[string] // of the last periodic refresh; empty if it succeeded
	reloadFailure  atomic.Pointer[string] // of the last reload; nil if it succeeded

	mu longlock.Mutex // serializes refresh
}

// hubAdmin is the hub's admin operations, with the steps added that need the process's files.
type hubAdmin struct {
	hubOperations
	process *Process
}

// hubOperations lets hubAdmin embed them without exporting the field.
type hubOperations = hubnode.Admin

// A process and its warmer have every admin operation between them.
var _ ops.Node = struct {
	*Process
	admin.Warmer
}{}

// Host returns this machine, for the functions of packages hubnode and spokenode.
func Host(log *slog.Logger) host.Host { return machine.Host(log) }

// Reclaim removes the mounts of a killed process that had a data directory. Opening the directory does that too;
// this is for a caller that must first open another directory of the same process.
func Reclaim(path string, log *slog.Logger) error { return machine.Reclaim(path, log) }

func newProcess(cfg config.Config, version string, log *slog.Logger) *Process {
	p := &Process{version: version, monitor: &monitor{}, started: time.Now(), reloader: reload.New(cfg)}
	p.monitor.logLevel.Store(cfg.Log.LowestLevel())
	p.log = slog.New(leveled{log.Handler(), &p.monitor.logLevel})
	p.guards = &guards{log: p.log}
	p.startup.done = make(chan struct{})
	return p
}

// Start opens the node that a configuration describes and starts serving. The caller must call Close.
func Start(ctx context.Context, cfg config.Config, version string, log *slog.Logger) (p *Process, err error) {
	p = newProcess(cfg, version, log)
	log = p.log
	defer func() {
		if err != nil {
			c, cancel := context.WithTimeout(context.Background(), 5*time.Second)
			defer cancel()
			err = errors.Join(err, p.Close(c))
		}
	}()
	p.startup.enter("opening the data directory")
	reporting, stopReports := context.WithCancel(ctx)
	defer stopReports()
	go p.startup.report(reporting, log)
	if err := machine.Preflight(log); err != nil {
		return p, err
	}
	if err := p.startMonitor(ctx, cfg); err != nil {
		return p, err
	}
	if cfg.Spoke != nil {
		p.guards.expect(cfg.Spoke.FUSE) // before any wait for the hub
	}
	var front config.Spoke
	switch {
	case cfg.Hub != nil:
		front, err = p.openHub(ctx, cfg)
	case cfg.Spoke != nil:
		front = *cfg.Spoke
		err = p.openSpoke(ctx, *cfg.Spoke)
	default:
		err = errors.New("the configuration has neither [hub] nor [spoke]")
	}
	if err != nil {
		return p, err
	}
	if err := p.openFurtherHubs(ctx); err != nil {
		return p, err
	}
	p.startup.enter("starting the front ends")
	if err := p.startFrontEnds(ctx, front); err != nil {
		return p, err
	}
	if p.hub != nil {
		p.frontEnds.addEndpoint(admin.Endpoint{Protocol: "hub", Address: p.hubAddr, Note: "spokes join here"})
	}
	p.frontEnds.run("refresh", p.refreshLoop) // also at a single hub, since a portal's path can come to lead to another directory
	p.frontEnds.run("roots of mounts", p.frontEnds.recoverRoots)
	if cfg.Spoke != nil {
		p.OnReload("spoke.fuse", func(c config.Config) error { return p.frontEnds.configured.set(c.Spoke.FUSE) })
	}
	p.startWarmer()
	if err := p.startGateway(cfg); err != nil {
		return p, err
	}
	p.running = true
	close(p.startup.done)
	return p, nil
}

// openHub opens the hub and its colocated spoke, and returns the spoke's configuration.
func (p *Process) openHub(ctx context.Context, cfg config.Config) (config.Spoke, error) {
	var err error
	p.startup.enter("opening the hub's bucket and replaying its Raft logs")
	if p.hub, err = hubnode.Open(ctx, *cfg.Hub, hubnode.Deps{Host: Host(p.log), Meter: p.monitor.meter}); err != nil {
		return config.Spoke{}, err
	}
	if err := p.openAdmin(cfg.Hub.Data); err != nil {
		return config.Spoke{}, err
	}
	if p.hubAddr, err = p.hub.Listen(); err != nil {
		return config.Spoke{}, err
	}
	if p.hub.HandingOver() {
		return config.Spoke{}, hubnode.ErrHandover // Close finishes it
	}
	p.hubAdmin = hubAdmin{p.hub.Admin(p.refreshAfterChange), p}
	p.hub.ScheduleBackups()
	front := config.Spoke{Data: filepath.Join(cfg.Hub.Data, system.HomeSpoke)}
	if cfg.Spoke != nil {
		front = *cfg.Spoke
	}
	front.WithDefaults()
	p.startup.enter("opening the cache")
	besideHub := Host(p.log)
	besideHub.Memory /= 2 // the hub's shares take the rest
	if p.spoke, err = spokenode.Open(front, p.hub.Connector, spokenode.Deps{Host: besideHub, OwnHub: p.hub.Pin}); err != nil {
		return front, err
	}
	if p.hub.Replicated() && len(front.FUSE) == 0 {
		p.spoke.Site.SetAwaited("", []string{"*"})
		return front, nil // the other nodes may not be up yet, and may be waiting for this one
	}
	p.startup.enterFunc(func() string {
		return strings.Join(append([]string{attachStage}, p.hub.Problems()...), "; ")
	})
	return front, p.firstRefresh(ctx)
}

// openSpoke opens a spoke that reaches its hub over the network.
func (p *Process) openSpoke(ctx context.Context, cfg config.Spoke) error {
	var err error
	p.startup.enter("opening the data directory, which needs the hub if it is encrypted")
	p.remote, err = spokenode.OpenRemoteContext(ctx, cfg, spokenode.Deps{Host: Host(p.log), FailKeptOpens: p.keptOpens.Fail})
	if err != nil {
		return err
	}
	p.spoke = p.remote.Spoke
	p.OnReload("spoke.limits", func(c config.Config) error {
		p.remote.SetLimits(c.Spoke.Limits)
		return nil
	})
	p.startup.enterFunc(func() string { return cmp.Or(p.remote.Problem(), attachStage) })
	if err := p.openAdmin(cfg.Data); err != nil {
		return err
	}
	if p.keeper, err = connectKeeper(cfg.MountKeeper, &p.keptOpens, p.log); err != nil {
		return err
	}
	return p.firstRefresh(ctx)
}

// firstRefresh lets the node start if any namespace has opened, and refreshLoop will try the others again.
func (p *Process) firstRefresh(ctx context.Context) error {
	err := p.refresh(ctx)
	if p.hub != nil && p.hub.AwaitsOldNode() { // the operator may need this node to remove that one
		p.spoke.Site.SetAwaited("", []string{"*"})
		return nil
	}
	if err == nil || ctx.Err() != nil || len(p.spoke.Namespaces()) == 0 || p.hub != nil && !p.hub.Replicated() {
		return err
	}
	p.log.Warn("starting without some namespaces; will retry", "err", err)
	return nil
}

const attachStage = "opening sessions with the hub and replaying the journals"

// refresh makes the spoke serve the hub's current namespaces, portals and keys.
func (p *Process) refresh(ctx context.Context) error {
	if p.remote != nil {
		return p.remote.Refresh(ctx)
	}
	if err := p.mu.Acquire(ctx); err != nil {
		return err
	}
	defer p.mu.Unlock()
	return p.spoke.ServeLatest(ctx, p.hub.Site)
}

// refreshAfterChange is the refresh that an admin command waits for. In a hub of several nodes, a namespace that does not
// open must neither hold up the command nor fail it: refreshLoop applies the change, and reports the namespace.
func (p *Process) refreshAfterChange(ctx context.Context) error {
	if !p.hub.Replicated() {
		return p.refresh(ctx)
	}
	bounded, cancel := context.WithTimeout(ctx, 5*refreshEvery)
	defer cancel()
	if err := p.refresh(bounded); err != nil {
		p.log.Warn("a change is committed, but this node may not serve it yet", "err", err)
	}
	return ctx.Err()
}

// refreshEvery bounds how long a spoke takes to see a new portal or key.
const refreshEvery = 2 * time.Second

func (p *Process) refreshLoop(ctx context.Context) error {
	t := time.NewTicker(refreshEvery)
	defer t.Stop()
	for {
		failure := ""
		if err := p.refresh(ctx); err != nil && ctx.Err() == nil && !p.reportedElsewhere(err) {
			failure = err.Error()
		}
		if last := p.refreshFailure.Swap(&failure); failure != "" && (last == nil || *last != failure) {
			p.log.Warn("cannot update namespaces, portals and keys; will retry", "err", failure)
		}
		select {
		case <-t.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// reportedElsewhere reports whether a refresh failed for want of a hub or a leader, which have their own messages.
func (p *Process) reportedElsewhere(err error) bool {
	return errors.Is(err, fabric.Unavailable) || p.remote != nil && p.remote.Problem() != ""
}

// Wait returns nil when ctx ends or the hub is to hand over, or the error of a part that has failed for good.
func (p *Process) Wait(ctx context.Context) error {
	var hub <-chan error
	if p.hub != nil {
		hub = p.hub.Failed()
	}
	select {
	case err := <-hub:
		if errors.Is(err, hubnode.ErrHandover) {
			return nil // Close does it
		}
		return err
	case err := <-p.admin.failed:
		return err
	case err := <-p.frontEnds.failed:
		return err
	case <-ctx.Done():
		return nil
	}
}

// Close stops the front ends, publishes dirty data until ctx ends or that makes no progress, and closes the node.
func (p *Process) Close(ctx context.Context) error {
	ctx, cancel := p.stopContext(ctx)
	defer cancel()
	p.monitor.drain()
	defer p.monitor.close()
	var errs []error
	if p.admin != nil {
		p.admin.stop()
	}
	if p.frontEnds != nil {
		ctx, cancel = shortenIfKept(ctx, p.frontEnds.leaveToKeeper)
		defer cancel()
		errs = append(errs, p.frontEnds.close(ctx))
	}
	defer p.keeper.close()
	if p.audit != nil {
		errs = append(errs, p.audit.Close())
	}
	switch {
	case p.remote != nil:
		errs = append(errs, p.remote.Close(ctx))
	case p.spoke != nil:
		errs = append(errs, p.spoke.Close(ctx))
	}
	if p.hub != nil {
		errs = append(errs, p.closeHub(ctx))
	}
	return errors.Join(errs...)
}

// handoverTime is how long a hub node waits for its standby to take over.
const handoverTime = 10 * time.Minute

func (p *Process) closeHub(ctx context.Context) (err error) {
	switch {
	case p.hub.HandingOver():
		ctx, cancel := context.WithTimeout(context.Background(), handoverTime)
		defer cancel()
		err = p.hub.HandOver(ctx)
	case p.running:
		p.hub.BackupAtStop(ctx)
	}
	return errors.Join(err, p.hub.Close())
}
