package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/spokenode"
	"github.com/spokefs/spokefs/internal/machine"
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

// fronts are a node's front ends at work.
type fronts struct {
	log    *slog.Logger
	homes  []disk.Dir // data folders of this process, which say what it has mounted
	ctx    context.Context
	cancel context.CancelFunc
	done   sync.WaitGroup
	failed chan error // of a server that ended by itself; room for one

	mountable fabric.Portals // what NFS and FUSE show: the portals with their .spokefs directories

	mu        sync.Mutex // guards what follows
	mounts    []*fuse.Mount
	endpoints []admin.Endpoint
}

// serves notes where a protocol is served.
func (f *fronts) serves(e admin.Endpoint) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.endpoints = append(f.endpoints, e)
}

// list gives what is served where.
func (f *fronts) list() []admin.Endpoint {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.endpoints)
}

// startFronts starts the front ends that a spoke's configuration names. homes are the data folders of
// this process.
func startFronts(cfg config.Spoke, homes []disk.Dir, portals fabric.Portals, keys s3.Keys, buckets s3.Buckets, submit planfs.Submit, log *slog.Logger) (*fronts, error) {
	f := &fronts{log: log, homes: homes, failed: make(chan error, 1)}
	f.ctx, f.cancel = context.WithCancel(context.Background())
	f.mountable = planfs.New(f.ctx, portals, submit, log)
	if err := f.start(cfg, portals, keys, buckets); err != nil {
		return nil, errors.Join(err, f.close())
	}
	return f, nil
}

func (f *fronts) start(cfg config.Spoke, portals fabric.Portals, keys s3.Keys, buckets s3.Buckets) error {
	if err := f.startNFS(cfg.NFS, f.mountable); err != nil {
		return err
	}
	if addr := cfg.S3.Listen; addr != "" {
		addr, err := fixed(addr)
		if err != nil {
			return err
		}
		f.run("S3", s3.New(s3.Config{Listen: addr, Region: cfg.S3.Region}, portals, keys, buckets).Run)
		f.serves(admin.Endpoint{Protocol: "s3", Address: "http://" + addr})
	}
	for _, m := range cfg.FUSE {
		if err := f.mount(m.Portal, m.Dir); err != nil {
			return err
		}
	}
	return nil
}

// run runs a server until the front ends are closed.
func (f *fronts) run(name string, serve func(ctx context.Context) error) {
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
func (f *fronts) mount(portal, dir string) error {
	p, err := f.mountable.Portal(portal)
	if err != nil {
		return fmt.Errorf("portal %s: %w", portal, err)
	}
	if by := p.Policy().Protocols; len(by) > 0 && !slices.Contains(by, "fuse") {
		return &fabric.Error{Op: "mount " + portal, Code: fabric.Denied, Err: fmt.Errorf("it may be shown by %v only", by)}
	}
	if err := os.MkdirAll(dir, 0o755); err != nil && !errors.Is(err, os.ErrExist) {
		f.log.Debug("mount point", "dir", dir, "err", err) // a dead mount of an earlier process: New clears it
	}
	m, err := fuse.New(fuse.Config{}, p, dir, f.log)
	if err != nil {
		return err
	}
	f.serves(admin.Endpoint{Protocol: "fuse", Address: m.Dir(), Note: "portal " + portal})
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mounts = append(f.mounts, m)
	return f.note()
}

// note says in the data folders what is mounted, for who finds this process killed; mu is held.
func (f *fronts) note() error {
	var places []fuse.Place
	for _, m := range f.mounts {
		places = append(places, m.Place())
	}
	var errs []error
	for _, dir := range f.homes {
		errs = append(errs, machine.RecordMounts(dir, places))
	}
	return errors.Join(errs...)
}

// unmount ends a mount of this node.
func (f *fronts) unmount(dir string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i, m := range slices.Backward(f.mounts) { // the uppermost, if there are several
		if m.Dir() == dir {
			f.mounts = slices.Delete(f.mounts, i, i+1)
			at := func(e admin.Endpoint) bool { return e.Protocol == "fuse" && e.Address == dir }
			if i := slices.IndexFunc(f.endpoints, at); i >= 0 {
				f.endpoints = slices.Delete(f.endpoints, i, i+1)
			}
			return errors.Join(m.Unmount(), f.note())
		}
	}
	return &fabric.Error{Op: "unmount " + dir, Code: fabric.NotExist}
}

// close ends the front ends: mounts first, so that kernels write back.
func (f *fronts) close() error {
	f.mu.Lock()
	var errs []error
	for _, m := range slices.Backward(f.mounts) {
		errs = append(errs, m.Unmount())
	}
	if len(f.mounts) > 0 {
		f.mounts = nil
		errs = append(errs, f.note())
	}
	f.mu.Unlock()
	f.cancel()
	f.done.Wait()
	return errors.Join(errs...)
}

// fixed turns port 0 into a free one, for a server that cannot tell which it took.
func fixed(addr string) (string, error) {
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
