package lockmgr

import (
	"context"
	"net/netip"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/retry"
)

const (
	// sweepEvery is the time between checks for locks that need repair.
	sweepEvery = time.Second
	// monitorTime is how long a client without locks stays in the stored list, which spares its next lock an fsync.
	monitorTime = 30 * time.Second
	// retryPause is the time between attempts to reach a client or the hub.
	retryPause = time.Second
	// lateNotice is how long after the grace period clients are still told of the restart.
	lateNotice = time.Minute
	// parallel is how many clients are notified, or holders repaired, at once.
	parallel = 128
)

// runGrace tells the clients from before the restart to reclaim their locks, and then frees the rest.
func (m *Manager) runGrace() {
	if !m.grace.Load() {
		return
	}
	for len(m.portals.Names()) == 0 { // a reclaim would find its file handle stale
		if !retry.Sleep(m.ctx, retryPause) {
			return
		}
	}
	kept := m.cfg.Node.KeepInheritedLocks() // also of namespaces that were attached meanwhile
	m.mu.Lock()
	m.kept = kept
	m.goLocked(m.notifyAll)
	m.mu.Unlock()
	if !m.awaitReclaims() {
		return
	}
	m.grace.Store(false)
	for m.cfg.Node.ReleaseInheritedLocks(m.ctx) != nil {
		if !retry.Sleep(m.ctx, retryPause) {
			return
		}
	}
	m.log.Info("nfs: the grace period for locks has ended")
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range m.clients {
		c.inherited = false
	}
}

// notifyAll tries to reach the inherited clients. It outlasts the grace period, because a late reclaim still gets a
// shared lock that is free.
func (m *Manager) notifyAll() {
	ctx, cancel := context.WithTimeout(m.ctx, m.cfg.Grace+lateNotice)
	defer cancel()
	pending := map[Peer]*error{}
	m.mu.Lock()
	for _, c := range m.clients {
		if c.inherited && !c.Leased {
			pending[c.Peer] = new(error)
		}
	}
	state := m.state
	m.mu.Unlock()
	m.log.Info("nfs: clients may now reclaim their locks", "clients", len(pending), "grace", m.cfg.Grace)
	for more := true; more && len(pending) > 0; more = retry.Sleep(ctx, retryPause) {
		var all errgroup.Group
		all.SetLimit(parallel)
		for p, err := range pending {
			all.Go(func() error { *err = m.cfg.Notify(ctx, p, state); return nil })
		}
		all.Wait()
		for p, err := range pending {
			if *err == nil {
				delete(pending, p)
			}
		}
	}
	if m.ctx.Err() != nil {
		return
	}
	for p, err := range pending {
		m.log.Warn("nfs: cannot tell a client of the restart, so it has lost its locks", "client", p.Addr, "name", p.Name, "err", *err)
	}
}

// Rebooted frees the locks of a client that has announced a restart, and now has the state number boot. If that is 0,
// it frees them in any case. Only the client's own address can speak for it.
func (m *Manager) Rebooted(from netip.Addr, name string, boot uint32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range m.clients {
		switch {
		case c.Addr != from || !sameHost(c.Name, name):
		case boot == 0 || c.boot == 0:
			c.boot = boot
			m.dropClientLocked(c)
		default:
			m.noteBootLocked(c, boot)
		}
	}
}

// sameHost reports whether two names are equal, or one is the other without its domain.
func sameHost(a, b string) bool {
	shortA, _, _ := strings.Cut(a, ".")
	shortB, _, _ := strings.Cut(b, ".")
	return strings.EqualFold(a, b) || strings.EqualFold(shortA, b) || strings.EqualFold(a, shortB)
}

// noteBootLocked frees a client's locks if its state number has changed.
func (m *Manager) noteBootLocked(c *client, boot uint32) {
	if c.boot != 0 && c.boot != boot {
		m.dropClientLocked(c)
	}
	c.boot = boot
}

func (m *Manager) dropClientLocked(c *client) {
	if len(c.holders) > 0 {
		m.log.Info("nfs: a client has restarted; freeing its locks", "client", c.Addr, "name", c.Name)
	}
	for _, h := range c.holders {
		m.abandonLocked(h)
	}
}

// abandonLocked has a holder's locks freed by a sweep, or before its next request.
func (m *Manager) abandonLocked(h *holder) {
	h.abandoned = true
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

func (m *Manager) runSweeps() {
	tick := time.NewTicker(sweepEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-m.wake:
		case <-m.ctx.Done():
			return
		}
		m.sweep()
		m.unmonitorIdle()
	}
}

// sweep repairs the holders that need it, and frees the locks on portals that are no longer served.
func (m *Manager) sweep() {
	if m.count.Load() == 0 {
		return
	}
	served := map[string]bool{}
	for _, name := range m.portals.Names() {
		served[name] = true
	}
	abandoned := map[*holder]bool{}
	m.mu.Lock()
	for _, holders := range m.files {
		for h := range holders {
			abandoned[h] = h.abandoned
		}
	}
	m.mu.Unlock()
	ctx, cancel := context.WithTimeout(m.ctx, fabric.Stuck)
	defer cancel()
	var all errgroup.Group
	all.SetLimit(parallel)
	for h, due := range abandoned {
		if due || !served[h.portal] || h.dirty.Load() || h.verifier.Load() != h.source.Verifier() {
			all.Go(func() error { return m.sweepHolder(ctx, h, served[h.portal]) })
		}
	}
	all.Wait() // what has failed is still due at the next sweep
}

func (m *Manager) sweepHolder(ctx context.Context, h *holder, served bool) error {
	m.mu.Lock()
	if !m.files[h.fileKey][h] {
		m.mu.Unlock()
		return nil
	}
	h.users++
	m.mu.Unlock()
	if err := m.await(ctx, h); err != nil {
		return err
	}
	defer m.leave(h)
	if !served {
		if _, err := m.portals.Portal(h.portal); err != nil { // it may be newer than the sweep's list
			h.drop()
		}
	}
	return m.repair(ctx, h)
}

// HoldersOfVersion3 counts, for each address, the pairs of a process and a file that have or await NLM locks.
func (m *Manager) HoldersOfVersion3() map[netip.Addr]int {
	m.mu.Lock()
	defer m.mu.Unlock()
	counts := map[netip.Addr]int{}
	for _, c := range m.clients {
		if !c.Leased && len(c.holders) > 0 {
			counts[c.Addr] += len(c.holders)
		}
	}
	return counts
}

// EndVersion3 frees the NLM locks of an address.
func (m *Manager) EndVersion3(addr netip.Addr) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range m.clients {
		if c.Leased || c.Addr != addr {
			continue
		}
		for _, h := range c.holders {
			m.abandonLocked(h)
		}
	}
}
