package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/machine"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/protocols/fuse"
	"github.com/spokefs/spokefs/protocols/fuse/mounts"
)

// portalToMount returns a portal that allows FUSE, or a portalError.
func (f *frontEnds) portalToMount(portal string) (fabric.Portal, error) {
	p, err := f.mountable.Portal(portal)
	if err != nil && f.barred(portal) {
		err = &fabric.Error{Op: "the residency rule of its namespace bars this spoke", Code: fabric.Denied}
	}
	if err != nil {
		return nil, portalError{fmt.Errorf("portal %s: %w", portal, err)}
	}
	if !p.Policy().Allows("fuse") {
		return nil, portalError{&fabric.Error{
			Op: "mount " + portal, Code: fabric.Denied, Err: fmt.Errorf("the portal allows only the protocols %v", p.Policy().Protocols),
		}}
	}
	return p, nil
}

// mount mounts a portal.
func (f *frontEnds) mount(c config.FUSEMount) error {
	portal, dir := c.Portal, c.Dir
	p, err := f.portalToMount(portal)
	if err != nil {
		return err
	}
	if c.Passthrough.Bytes > 0 && f.copiesDir == "" {
		return &fabric.Error{
			Op: "mount " + portal, Code: fabric.Invalid,
			Err: errors.New("passthrough keeps files in the clear, so spoke.encrypt excludes it"),
		}
	}
	if err := os.MkdirAll(dir, 0o755); err != nil && !errors.Is(err, os.ErrExist) {
		f.log.Debug("mount point", "dir", dir, "err", err) // it may be a dead mount of an earlier process, which New clears
	}
	cfg := fuse.Config{
		Meter: f.meter, ReadOnly: c.ReadOnly, NoOpen: c.NoOpen, Stream: c.Stream, Passthrough: c.Passthrough.Bytes, CopiesDir: f.copiesDir,
		Portals: f.mountable,
	}
	cfg.Kept = f.keeper != nil && (!cfg.NoOpen || p.Policy().SnapshotRoot != 0) && cfg.Passthrough == 0
	if cfg.Kept {
		cfg.KeptOpens = f.keeper.opens
	}
	m, err := f.guards.mount(dir, func() (*fuse.Mount, error) { return fuse.New(cfg, p, dir, f.log) })
	if errors.Is(err, fabric.Invalid) { // the options do not suit the portal
		return portalError{err}
	}
	if err != nil {
		return err
	}
	if err := f.keeper.put(m); err != nil {
		return errors.Join(err, m.Unmount())
	}
	if err := mounts.TellUmount(f.ctx, portal, m.Dir()); err != nil {
		f.log.Warn("the system's umount will not wait for this mount's uploads", "dir", dir, "err", err)
	}
	return f.add(m)
}

// add lists a mount until it is unmounted.
func (f *frontEnds) add(m *fuse.Mount) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mounts = append(f.mounts, m)
	f.done.Go(func() { f.forgetWhenUnmounted(m) })
	return f.recordMountsLocked()
}

// forgetWhenUnmounted drops a mount once somebody else has unmounted it, and releases its directory.
func (f *frontEnds) forgetWhenUnmounted(m *fuse.Mount) {
	m.Wait(f.ctx)
	if !f.forget(m) || mounts.ShuttingDown() {
		return
	}
	for range 20 { // a forced unmount ends the connection a moment before the mount leaves the table
		if !isInTable(m.Place()) || !retry.Sleep(f.ctx, 50*time.Millisecond) {
			break
		}
	}
	f.guards.release(m.Dir())
}

func isInTable(p fuse.Place) bool {
	stack, _ := mounts.Stack(p.Dir) // without the table, nothing is released either
	return slices.ContainsFunc(stack, func(b mounts.Bind) bool { return b.Device == p.Dev })
}

// forget reports whether the mount was still listed, which it is not if the node itself has ended it.
func (f *frontEnds) forget(m *fuse.Mount) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	i := slices.Index(f.mounts, m)
	if i < 0 {
		return false
	}
	f.keeper.drop(m)
	m.Forget()
	f.mounts = slices.Delete(f.mounts, i, i+1)
	if err := f.recordMountsLocked(); err != nil {
		f.log.Warn("cannot record an unmount", "dir", m.Dir(), "err", err)
	}
	return true
}

// recoverRoots lets the mounts whose roots were removed find their new ones, and tells the keeper of those.
func (f *frontEnds) recoverRoots(ctx context.Context) error {
	for retry.Sleep(ctx, refreshEvery) {
		f.mu.Lock()
		mounts := slices.Clone(f.mounts)
		f.mu.Unlock()
		for _, m := range mounts {
			if m.RootRemoved() {
				m.RecoverRoot(ctx)
			}
			select {
			case <-m.RootReplaced():
				f.keepAgain(m)
			default:
			}
		}
	}
	return nil
}

func (f *frontEnds) keepAgain(m *fuse.Mount) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !slices.Contains(f.mounts, m) {
		return
	}
	if err := f.keeper.put(m); err != nil {
		f.log.Warn("a mount will not outlast a restart of this node", "dir", m.Dir(), "err", err)
	}
}

// isMounted reports whether a portal is mounted on a directory. A mount that refuses counts only with orRefusing.
func (f *frontEnds) isMounted(portal, dir string, orRefusing bool) bool {
	dir, _ = filepath.Abs(dir)
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.ContainsFunc(f.mounts, func(m *fuse.Mount) bool {
		return m.Portal() == portal && m.Dir() == dir && (orRefusing || !m.Refuses())
	})
}

// cacheLargeFiles reports whether some mount of a namespace would gain from the option stream.
func (f *frontEnds) cacheLargeFiles(namespace uint64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.ContainsFunc(f.mounts, func(m *fuse.Mount) bool { return m.CachesLargeFiles(namespace) })
}

// refusingMounts describes the mounts whose access has been withdrawn, unless another mount covers them.
func (f *frontEnds) refusingMounts() (problems []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	covered := map[string]bool{}
	for _, m := range slices.Backward(f.mounts) {
		if !covered[m.Dir()] && m.Refuses() {
			problems = append(problems, fmt.Sprintf("the mount on %q refuses all access, because this node no longer serves "+
				"that directory as portal %s over FUSE: unmount it", m.Dir(), m.Portal()))
		}
		if !covered[m.Dir()] && !m.Refuses() && m.RootRemoved() {
			problems = append(problems, fmt.Sprintf("the mount on %q answers ESTALE, because the directory of portal %s was removed: "+
				"restore it", m.Dir(), m.Portal()))
		}
		covered[m.Dir()] = true
	}
	return problems
}

// recordMountsLocked writes the mounts into the data directories, so that a successor can abort them if this process is
// killed.
func (f *frontEnds) recordMountsLocked() error {
	var places, kept []fuse.Place
	for _, m := range f.mounts {
		if _, ok := m.Kept(); ok {
			kept = append(kept, m.Place())
		} else {
			places = append(places, m.Place())
		}
	}
	var errs []error
	for _, dir := range f.dataDirs {
		errs = append(errs, machine.RecordMounts(dir, places, kept))
	}
	return errors.Join(errs...)
}

// unmount removes a mount of this node. Its directory stays guarded.
func (f *frontEnds) unmount(dir string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i, m := range slices.Backward(f.mounts) { // the uppermost, if there are several
		if m.Dir() == dir {
			f.mounts = slices.Delete(f.mounts, i, i+1)
			f.keeper.drop(m)
			return errors.Join(m.Unmount(), f.recordMountsLocked())
		}
	}
	return &fabric.Error{Op: "unmount " + dir, Code: fabric.NotExist}
}
