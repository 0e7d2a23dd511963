package node

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/internal/retry"
)

// portalError means that a mount failed because of its portal, which can change while the node runs.
type portalError struct{ error }

// Unwrap returns the cause.
func (e portalError) Unwrap() error { return e.error }

// configuredMounts makes the mounts of the config file. It tries each until it has worked once, so a mount that the
// operator removes stays away. One that the node itself had to remove comes back.
type configuredMounts struct {
	fronts  *frontEnds
	ctx     context.Context // ends with stop
	cancel  context.CancelFunc
	pending atomic.Pointer[[]pendingMount] // the status reads it without waiting for an attempt

	retrying sync.WaitGroup

	mu      sync.Mutex // is held during attempts, and guards entries
	entries []config.FUSEMount
}

func newConfiguredMounts(f *frontEnds) *configuredMounts {
	c := &configuredMounts{fronts: f}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.pending.Store(new([]pendingMount))
	return c
}

// pendingMount is an entry that will be tried again.
type pendingMount struct {
	config.FUSEMount
	err error // nil while an older mount is in its place
}

// start makes the mounts whose portals are usable. It fails only for a fault of this machine, such as a bad mount point.
func (c *configuredMounts) start(entries []config.FUSEMount) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fronts.guards.expect(entries) // dead mounts may have covered the directories until now
	if c.mountAllLocked(entries, c.fronts.keeper == nil) != nil {
		for _, m := range c.missing() {
			if !errors.As(m.err, new(portalError)) {
				return m.err
			}
			c.fronts.log.Warn("starting without a mount; will retry", "dir", m.Dir, "err", m.err)
		}
	}
	c.retrying.Go(c.retryLoop)
	return nil
}

// set unmounts the entries that were removed, and mounts those that are not mounted. Other mounts are left alone.
func (c *configuredMounts) set(entries []config.FUSEMount) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	var errs []error
	for _, m := range c.entries {
		if dir, err := filepath.Abs(m.Dir); err == nil && !slices.Contains(entries, m) && c.fronts.isMounted(m.Portal, dir, true) {
			errs = append(errs, c.fronts.unmount(dir))
		}
		if dir := absolute(m.Dir); !slices.ContainsFunc(entries, func(e config.FUSEMount) bool { return absolute(e.Dir) == dir }) {
			c.fronts.guards.release(dir)
		}
	}
	c.fronts.guards.expect(entries)
	return errors.Join(append(errs, c.mountAllLocked(entries, false))...)
}

// mountAllLocked tries each entry. With cover, an entry goes on top of an earlier one for the same portal and directory.
func (c *configuredMounts) mountAllLocked(entries []config.FUSEMount, cover bool) error {
	c.entries = entries
	var errs []error
	var pending []pendingMount
	for _, m := range entries {
		if done, err := c.try(m, cover, pending); !done {
			pending = append(pending, pendingMount{m, err})
			errs = append(errs, err)
		}
	}
	c.pending.Store(&pending)
	return errors.Join(errs...)
}

// awaitAgain makes the entry of a mount pending, if it has one, after the node has unmounted it.
func (c *configuredMounts) awaitAgain(portal, dir string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range c.entries {
		if m.Portal == portal && absolute(m.Dir) == dir {
			pending := slices.DeleteFunc(slices.Clone(*c.pending.Load()), func(p pendingMount) bool { return p.FUSEMount == m })
			c.pending.Store(new(append(pending, pendingMount{m, portalError{fmt.Errorf("portal %s is not served here", portal)}})))
		}
	}
}

// try attempts one entry. earlier are the pending entries before it.
func (c *configuredMounts) try(m config.FUSEMount, cover bool, earlier []pendingMount) (done bool, err error) {
	for _, outer := range earlier {
		if outer.err != nil && liesIn(m, outer.FUSEMount) {
			return false, portalError{fmt.Errorf("it waits for the mount on %q", outer.Dir)}
		}
	}
	found := make(chan error, 1)
	go func() { // this may wait for the hub, and a stop must not
		_, err := c.fronts.portalToMount(m.Portal)
		found <- err
	}()
	select {
	case err = <-found:
	case <-c.ctx.Done():
		return false, c.ctx.Err()
	}
	if !cover && c.fronts.isMounted(m.Portal, m.Dir, err != nil) {
		return err == nil, nil
	}
	if err == nil {
		err = c.fronts.mount(m)
	}
	return err == nil, err
}

func (c *configuredMounts) retryLoop() {
	for retry.Sleep(c.ctx, refreshEvery) {
		c.retry()
	}
}

func (c *configuredMounts) retry() {
	c.mu.Lock()
	defer c.mu.Unlock()
	var pending []pendingMount
	for _, m := range *c.pending.Load() {
		if errors.Is(m.err, fabric.Unavailable) && c.fronts.keeper.hasWaiting() { // the keeper may have this very mount
			pending = append(pending, m)
		} else if done, err := c.try(m.FUSEMount, false, pending); done {
			c.fronts.log.Info("a missing mount is back", "portal", m.Portal, "dir", m.Dir)
		} else {
			pending = append(pending, pendingMount{m.FUSEMount, err})
		}
	}
	c.pending.Store(&pending)
}

// stop returns once no further mount is made.
func (c *configuredMounts) stop() {
	c.cancel()
	c.retrying.Wait()
}

func (c *configuredMounts) missing() []pendingMount {
	return slices.DeleteFunc(slices.Clone(*c.pending.Load()), func(m pendingMount) bool { return m.err == nil })
}

func (c *configuredMounts) problems() (all []string) {
	for _, m := range c.missing() {
		all = append(all, fmt.Sprintf("nothing is mounted on %q: %v", m.Dir, m.err))
	}
	return all
}

// MountError returns why mounts of the configuration are missing, or nil. The process keeps trying them.
func (p *Process) MountError() error {
	if p.frontEnds == nil {
		return nil
	}
	var errs []error
	for _, m := range p.frontEnds.configured.missing() {
		errs = append(errs, m.err)
	}
	return errors.Join(errs...)
}
