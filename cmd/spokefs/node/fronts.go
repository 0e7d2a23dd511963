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

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/spokenode"
	"github.com/spokefs/spokefs/internal/machine"
	"github.com/spokefs/spokefs/internal/observe"
	"github.com/spokefs/spokefs/internal/planfs"
	"github.com/spokefs/spokefs/protocols/fuse"
	"github.com/spokefs/spokefs/protocols/s3"
	"github.com/spokefs/spokefs/storage/disk"
)

// s3Keys implements s3.Keys with the keys of a spoke node.
type s3Keys struct{ node *spokenode.Node }

// Key implements s3.Keys.
func (s s3Keys) Key(access string) (s3.Key, bool) {
	k, ok := s.node.Key(access)
	return s3.Key{Access: k.Access, Secret: k.Secret, UID: k.UID, GID: k.GID, Buckets: k.Buckets}, ok
}

// frontEnds are a node's running front ends.
type frontEnds struct {
	log       *slog.Logger
	meter     *observe.Meter
	dataDirs  []disk.Dir // of this process; their lock files list its mounts
	copiesDir string     // for passthrough
	ctx       context.Context
	cancel    context.CancelFunc
	done      sync.WaitGroup
	failed    chan error // the error of a server that stopped by itself; has room for one

	mountable fabric.Portals // what NFS and FUSE show: the portals with their .spokefs directories

	mu        sync.Mutex // guards the fields below
	mounts    []portalMount
	endpoints []admin.Endpoint // other than mounts
}

// portalMount is a mount and the name of its portal.
type portalMount struct {
	*fuse.Mount
	portal string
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
	for _, m := range f.mounts {
		all = append(all, admin.Endpoint{Protocol: "fuse", Address: m.Dir(), Note: "portal " + m.portal})
	}
	return all
}

// startFrontEnds starts the front ends that a spoke's configuration names.
func startFrontEnds(cfg config.Spoke, dataDirs []disk.Dir, portals fabric.Portals, keys s3.Keys, buckets s3.Buckets, submit planfs.Submit, meter *observe.Meter, log *slog.Logger) (*frontEnds, error) {
	f := &frontEnds{log: log, meter: meter, dataDirs: dataDirs, failed: make(chan error, 1)}
	f.copiesDir = filepath.Join(cfg.Data, "passthrough-copies")
	if err := os.RemoveAll(f.copiesDir); err != nil { // what a killed process has left
		return nil, err
	}
	f.ctx, f.cancel = context.WithCancel(context.Background())
	f.mountable = planfs.New(f.ctx, portals, submit, log)
	if err := f.start(cfg, portals, keys, buckets); err != nil {
		return nil, errors.Join(err, f.close())
	}
	return f, nil
}

func (f *frontEnds) start(cfg config.Spoke, portals fabric.Portals, keys s3.Keys, buckets s3.Buckets) error {
	if err := f.startNFS(cfg.NFS, f.mountable); err != nil {
		return err
	}
	if addr := cfg.S3.Listen; addr != "" {
		addr, err := withFixedPort(addr)
		if err != nil {
			return err
		}
		f.run("S3", s3.New(s3.Config{Listen: addr, Region: cfg.S3.Region, Meter: f.meter}, portals, keys, buckets).Run)
		f.addEndpoint(admin.Endpoint{Protocol: "s3", Address: "http://" + addr})
	}
	for _, m := range cfg.FUSE {
		if err := f.mount(m); err != nil {
			return err
		}
	}
	return nil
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

// mount mounts a portal.
func (f *frontEnds) mount(c config.FUSEMount) error {
	portal, dir := c.Portal, c.Dir
	p, err := f.mountable.Portal(portal)
	if err != nil {
		return fmt.Errorf("portal %s: %w", portal, err)
	}
	if by := p.Policy().Protocols; len(by) > 0 && !slices.Contains(by, "fuse") {
		return &fabric.Error{Op: "mount " + portal, Code: fabric.Denied, Err: fmt.Errorf("the portal allows only the protocols %v", by)}
	}
	if err := os.MkdirAll(dir, 0o755); err != nil && !errors.Is(err, os.ErrExist) {
		f.log.Debug("mount point", "dir", dir, "err", err) // it may be a dead mount of an earlier process, which New clears
	}
	m, err := fuse.New(fuse.Config{Meter: f.meter, NoOpen: c.NoOpen, Passthrough: c.Passthrough.Bytes, CopiesDir: f.copiesDir}, p, dir, f.log)
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mounts = append(f.mounts, portalMount{m, portal})
	f.done.Go(func() { f.forgetWhenUnmounted(m) })
	return f.recordMountsLocked()
}

// forgetWhenUnmounted drops a mount once somebody else has unmounted it.
func (f *frontEnds) forgetWhenUnmounted(m *fuse.Mount) {
	m.Wait(f.ctx)
	f.mu.Lock()
	defer f.mu.Unlock()
	if i := slices.IndexFunc(f.mounts, func(p portalMount) bool { return p.Mount == m }); i >= 0 {
		m.Forget()
		f.mounts = slices.Delete(f.mounts, i, i+1)
		if err := f.recordMountsLocked(); err != nil {
			f.log.Warn("cannot record an unmount", "dir", m.Dir(), "err", err)
		}
	}
}

// isMounted reports whether a portal is mounted on a directory.
func (f *frontEnds) isMounted(portal, dir string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.ContainsFunc(f.mounts, func(m portalMount) bool { return m.portal == portal && m.Dir() == dir })
}

// recordMountsLocked writes the mounts into the data directories, so that a successor can abort them if this process is
// killed.
func (f *frontEnds) recordMountsLocked() error {
	var places []fuse.Place
	for _, m := range f.mounts {
		places = append(places, m.Place())
	}
	var errs []error
	for _, dir := range f.dataDirs {
		errs = append(errs, machine.RecordMounts(dir, places))
	}
	return errors.Join(errs...)
}

// unmount removes a mount of this node.
func (f *frontEnds) unmount(dir string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i, m := range slices.Backward(f.mounts) { // the uppermost, if there are several
		if m.Dir() == dir {
			f.mounts = slices.Delete(f.mounts, i, i+1)
			return errors.Join(m.Unmount(), f.recordMountsLocked())
		}
	}
	return &fabric.Error{Op: "unmount " + dir, Code: fabric.NotExist}
}

// close stops the front ends. Mounts go first, so that the kernel can write back its dirty pages.
func (f *frontEnds) close() error {
	f.mu.Lock()
	var errs []error
	for _, m := range slices.Backward(f.mounts) {
		errs = append(errs, m.Unmount())
	}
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
