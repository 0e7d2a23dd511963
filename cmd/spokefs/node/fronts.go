package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/observe"
	"github.com/spokefs/spokefs/fabric/spoke/hints/planfs"
	"github.com/spokefs/spokefs/protocols/fuse"
	"github.com/spokefs/spokefs/storage/disk"
)

// frontEnds are a node's running front ends.
type frontEnds struct {
	log       *slog.Logger
	meter     *observe.Meter
	dataDirs  []disk.Dir // of this process; their lock files list its mounts
	keeper    *keeper    // nil unless mounts are kept
	copiesDir string     // for passthrough; "" if the disk is encrypted
	ctx       context.Context
	cancel    context.CancelFunc
	done      sync.WaitGroup
	failed    chan error // the error of a server that stopped by itself; has room for one

	mountable *planfs.Portals          // what NFS and FUSE show: the portals with their .spokefs directories
	smb       atomic.Pointer[smbFront] // nil unless SMB is served

	configured *configuredMounts
	guards     *guards
	barred     func(portal string) bool // by a residency rule

	mu        sync.Mutex // guards the fields below
	mounts    []*fuse.Mount
	handOver  bool             // close leaves the mounts to the keeper
	endpoints []admin.Endpoint // other than mounts
}

// addEndpoint records where a protocol is served.
func (f *frontEnds) addEndpoint(e admin.Endpoint) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.endpoints = append(f.endpoints, e)
}

// list returns the endpoints.
func (f *frontEnds) list() []admin.Endpoint {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := slices.Clone(f.endpoints)
	if s := f.smb.Load(); s != nil {
		all = append(all, s.endpoint())
	}
	for _, m := range f.mounts {
		all = append(all, admin.Endpoint{Protocol: "fuse", Address: m.Dir(), Note: "portal " + m.Portal()})
	}
	return all
}

// startFrontEnds starts the front ends that a spoke's configuration names.
// After an error, p.frontEnds may still have to be closed.
func (p *Process) startFrontEnds(ctx context.Context, cfg config.Spoke) error {
	f := &frontEnds{log: p.log, meter: p.monitor.meter, keeper: p.keeper, dataDirs: []disk.Dir{p.spoke.Dir()}, failed: make(chan error, 1)}
	f.configured, f.guards, f.barred = newConfiguredMounts(f), p.guards, p.spoke.BarredPortal
	if p.hub != nil {
		f.dataDirs = append(f.dataDirs, p.hub.Dir())
	}
	f.copiesDir = filepath.Join(cfg.Data, "passthrough-copies")
	if err := os.RemoveAll(f.copiesDir); err != nil { // what a killed process has left
		return err
	}
	if p.spoke.Encrypted() {
		f.copiesDir = ""
	}
	f.ctx, f.cancel = context.WithCancel(context.Background())
	f.mountable, p.frontEnds = planfs.New(f.ctx, p.spoke.Site, readerRequests{p}, p.log), f
	if err := f.resumeMounts(ctx); err != nil {
		return err
	}
	for _, start := range []func(config.Spoke) error{p.startNFS, p.startS3, p.startTransfers, p.startSMB} {
		if err := start(cfg); err != nil {
			return err
		}
	}
	return f.configured.start(cfg.FUSE)
}

// run runs a server until the front ends are closed.
func (f *frontEnds) run(name string, serve func(ctx context.Context) error) {
	f.done.Go(func() {
		if err := serve(f.ctx); err != nil && f.ctx.Err() == nil {
			select {
			case f.failed <- fmt.Errorf("%s: %w", name, err):
			default:
			}
		}
	})
}

// leaveToKeeper decides whether close hands the mounts over, and reports whether there are any that it will.
func (f *frontEnds) leaveToKeeper(ctx context.Context) bool {
	f.configured.stop()
	f.keeper.endRetries()
	handOver := f.keeper.leave(ctx)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.handOver = handOver
	return handOver && slices.ContainsFunc(f.mounts, func(m *fuse.Mount) bool {
		_, kept := m.Kept()
		return kept
	})
}

// close stops the front ends, after leaveToKeeper. Mounts go first, so that the kernel can write back its dirty pages.
func (f *frontEnds) close(ctx context.Context) error {
	f.mu.Lock()
	var ending []mounted
	var handing sync.WaitGroup
	for _, m := range slices.Backward(f.mounts) {
		if _, kept := m.Kept(); kept && f.handOver {
			handing.Go(func() { m.HandOver(ctx) })
			continue
		}
		f.keeper.drop(m)
		ending = append(ending, mounted{m.Place().Dir, m.Unmount})
	}
	errs := []error{unmountAll(ending)}
	handing.Wait()
	if len(f.mounts) > 0 {
		f.mounts = nil
		errs = append(errs, f.recordMountsLocked())
	}
	f.mu.Unlock()
	f.cancel()
	f.done.Wait()
	return errors.Join(errs...)
}

// withFixedPort replaces port 0 by a free port, for a server that cannot report which one it got.
func withFixedPort(addr string) (string, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || port != "0" {
		return addr, err
	}
	l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		return "", err
	}
	defer l.Close()
	return l.Addr().String(), nil
}
