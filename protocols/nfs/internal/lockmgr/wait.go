package lockmgr

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/retry"
)

// Grant offers a lock to the client that waits for it, and reports whether it accepts. A leased client is only told to
// ask again.
type Grant func(ctx context.Context) (accepted bool, err error)

const (
	// offerTime is how long a lock is kept for a client that cannot be called back. Linux asks again every 30 s.
	offerTime = 40 * time.Second
	// offerPause is the time between two callbacks.
	offerPause = 5 * time.Second
)

// wait is a blocked request.
type wait struct {
	lock   fabric.Lock
	grant  Grant
	ctx    context.Context // ends when the client no longer waits
	cancel context.CancelFunc
	// failed is why the wait has ended without the lock. The client learns it when it asks again. It belongs to
	// whoever has the holder's turn.
	failed error
}

// startWait returns ErrBlocked if the client is to expect a callback. The caller has the turn.
func (m *Manager) startWait(h *holder, l fabric.Lock, grant Grant) error {
	if w := h.waits[l]; w != nil {
		if w.failed == nil {
			return ErrBlocked
		}
		h.endWait(w)
		return w.failed
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.waits >= m.cfg.Waits {
		if h.client.Leased { // it asks again by itself
			return fabric.Locked
		}
		return errTooMany
	}
	w := &wait{lock: l, grant: grant}
	w.ctx, w.cancel = context.WithCancel(m.ctx)
	h.waits[l] = w
	h.users++
	m.waits++
	releases := h.releases
	m.goLocked(func() { m.runWait(h, w, releases) })
	return ErrBlocked
}

// endWait needs the turn. The wait's goroutine gives back what it has taken and the client does not know of.
func (h *holder) endWait(w *wait) {
	w.cancel()
	if h.waits[w.lock] == w {
		delete(h.waits, w.lock)
	}
}

// Cancel ends a blocked request. It returns fabric.Locked if the lock was granted first, so that the client unlocks it.
func (m *Manager) Cancel(ctx context.Context, r Request) error {
	h, err := m.enter(ctx, r, false)
	if err != nil {
		return err
	}
	defer m.leave(h)
	l := r.lock()
	if w := h.waits[l]; w != nil {
		h.endWait(w)
		return nil
	}
	if _, gaps := h.held.split(l); len(gaps) == 0 {
		return fabric.Locked
	}
	return nil
}

// runWait waits for a lock and offers it to the client. releases is that of the holder when the wait began.
func (m *Manager) runWait(h *holder, w *wait, releases int) {
	taken, err := h.acquire(w, releases)
	missed := false
	switch {
	case w.ctx.Err() != nil:
	case h.client.Leased:
		missed = !h.invite(w, err)
	case err == nil:
		taken = !m.offer(h, w)
	case isFinal(err):
		w.failed = err
		h.pause(w.ctx, offerTime)
	}
	h.endWait(w)
	if taken {
		h.restore(m.ctx, w.lock) // a sweep tries again
	}
	m.leave(h)
	if missed {
		m.remind(w)
	}
	m.mu.Lock()
	m.waits--
	m.mu.Unlock()
}

// isFinal reports whether a wait has ended for a reason that the client must learn.
func isFinal(err error) bool {
	return fabric.CodeOf(err) == fabric.Loop || fabric.CodeOf(err) == fabric.NoSpace
}

// acquire waits for the lock at the hub, and returns with the turn. taken is whether the hub may have given it.
func (h *holder) acquire(w *wait, releases int) (taken bool, err error) {
	for {
		err := h.fs.Lock(w.ctx, h.ino, w.lock)
		h.turn <- struct{}{}
		taken = taken || err == nil
		if err != nil || releases == h.releases || w.ctx.Err() != nil {
			return taken, err
		}
		// Another thread of the process has unlocked something, which may have been this very range.
		if err := h.fs.TryLock(w.ctx, h.ino, w.lock); fabric.CodeOf(err) != fabric.Locked {
			return taken, err
		}
		releases = h.releases
		<-h.turn
	}
}

// offer calls the client back until it answers or asks again, and reports whether it has accepted the lock. The turn is
// kept during a callback, so that a late one cannot be taken for the answer to a later request.
func (m *Manager) offer(h *holder, w *wait) bool {
	releases := h.releases
	for end := time.Now().Add(offerTime); ; {
		accepted, err := w.grant(w.ctx)
		if err == nil {
			if accepted {
				h.took(w.lock)
			}
			return accepted
		}
		if time.Now().After(end) {
			m.log.Warn("nfs: cannot tell a client that its lock is free", "client", h.from, "err", err)
			return false
		}
		if h.pause(w.ctx, offerPause); w.ctx.Err() != nil || releases != h.releases {
			return false
		}
	}
}

// pause gives up the turn for a while.
func (h *holder) pause(ctx context.Context, d time.Duration) {
	<-h.turn
	retry.Sleep(ctx, d)
	h.turn <- struct{}{}
}
