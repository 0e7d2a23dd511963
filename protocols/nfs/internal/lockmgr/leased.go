package lockmgr

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/retry"
)

// A leased client differs from one of NLM in three ways. It notices a restart by itself, and says when it has reclaimed
// everything. It gets a lock only by asking, and never cancels a wait. And the server decides when its locks end.

// inviteTime is how long a lock is kept for a leased client that has been told to ask again. It may have stopped waiting.
const inviteTime = time.Second

// remindTime is how long a client that has missed its invitation is called again. After that, Linux asks by itself.
const remindTime = 30 * time.Second

// invite tells a leased client that its wait has ended, and gives it time to ask again. It reports whether the client has
// heard. The caller has the turn.
func (h *holder) invite(w *wait, outcome error) (heard bool) {
	if isFinal(outcome) {
		w.failed = outcome
	} else if outcome != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(w.ctx, inviteTime)
	defer cancel()
	_, err := w.grant(ctx)
	if err == nil {
		h.pause(ctx, inviteTime)
	}
	return err == nil
}

// remind tells a leased client to ask again, without keeping the lock for it. A balancer may just have ended its connection.
func (m *Manager) remind(w *wait) {
	ctx, cancel := context.WithTimeout(m.ctx, remindTime)
	defer cancel()
	for retry.Sleep(ctx, inviteTime) {
		if _, err := w.grant(ctx); err == nil {
			return
		}
	}
}

// endOverlappingWaits ends the waits that a new request has overtaken. They could change its lock later on.
func (h *holder) endOverlappingWaits(l fabric.Lock) {
	for other, w := range h.waits {
		if other != l && other.Meets(&l) {
			h.endWait(w)
		}
	}
}

// InUse reports whether any client has or awaits a lock.
func (m *Manager) InUse() bool { return m.count.Load() > 0 }

// Holds reports whether the owner of a request has locks on its file, or has lost some and not unlocked them.
func (m *Manager) Holds(ctx context.Context, r Request) (bool, error) {
	h, err := m.enter(ctx, r, false)
	if err != nil {
		return false, err
	}
	defer m.leave(h)
	return len(h.held)+len(h.lost) > 0, nil
}

// ReleaseOwner ends an owner's locks and waits on a file. It does not wait for the hub.
func (m *Manager) ReleaseOwner(p Peer, portal string, ino fabric.Ino, owner string) {
	m.release(p, fileKey{portal, ino}, func(h *holder) bool { return h.owner == owner })
}

// ReleaseFile is ReleaseOwner for all owners of a client.
func (m *Manager) ReleaseFile(p Peer, portal string, ino fabric.Ino) {
	m.release(p, fileKey{portal, ino}, func(*holder) bool { return true })
}

func (m *Manager) release(p Peer, file fileKey, matches func(*holder) bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for h := range m.files[file] {
		if h.client.Peer == p && matches(h) {
			m.abandonLocked(h)
		}
	}
}

// Reclaimed records that a leased client has reclaimed all that it wants. The last inherited client ends the grace period.
func (m *Manager) Reclaimed(p Peer) {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.clients[p]
	if c == nil || !c.inherited {
		return
	}
	c.reclaimed = true
	for _, other := range m.clients {
		if other.inherited && !other.reclaimed {
			return
		}
	}
	select {
	case m.allBack <- struct{}{}:
	default:
	}
}

// awaitReclaims waits for the end of the grace period, and reports false if the manager stops first. An idle leased client
// needs up to a lease to notice the restart.
func (m *Manager) awaitReclaims() bool {
	length := m.cfg.Grace
	m.mu.Lock()
	for _, c := range m.clients {
		if c.inherited && c.Leased {
			length = max(length, m.cfg.Lease)
		}
	}
	m.mu.Unlock()
	select {
	case <-time.After(length):
	case <-m.allBack:
	case <-m.ctx.Done():
	}
	return m.ctx.Err() == nil
}
