package lockmgr

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
)

type fileKey struct {
	portal string
	ino    fabric.Ino
}

type holderKey struct {
	fileKey
	process uint32
	owner   string
}

// holder is one process's locks on one file. Its requests take turns.
type holder struct {
	holderKey
	client *client
	from   netip.Addr // for the log
	source fabric.Portal
	fs     fabric.FS
	whole  fabric.Lock   // all of the file, for this owner
	turn   chan struct{} // semaphore; capacity 1

	verifier atomic.Uint64 // the portal's, when the hub last had all of held
	fenced   atomic.Bool   // lost is not empty
	dirty    atomic.Bool   // the hub may have more than held

	// Manager.mu guards these.
	users     int  // callers that have the turn or wait for it, and waits
	abandoned bool // the client has restarted, or given the locks up in another way

	// These belong to whoever has the turn.
	held     ranges // what the client knows that it has
	lost     ranges // exclusive locks that the client believes it has, and the hub does not
	waits    map[fabric.Lock]*wait
	releases int // how often something was released at the hub
}

var errTooMany = &fabric.Error{Op: "lock", Code: fabric.NoSpace, Err: errors.New("a limit of the NFS lock manager is reached")}

// enter finds or makes the holder of a request, and waits for its turn. The caller must call leave. Limits apply only
// to a request that may add locks.
func (m *Manager) enter(ctx context.Context, r Request, adding bool) (*holder, error) {
	key := holderKey{fileKey{r.Portal.Name(), r.Ino}, r.Process, r.Owner}
	verifier := r.Portal.Verifier()
	m.mu.Lock()
	c := m.clients[r.Peer]
	if c == nil {
		if adding && len(m.clients) >= m.cfg.Clients {
			m.mu.Unlock()
			return nil, errTooMany
		}
		c = &client{Peer: r.Peer, holders: map[holderKey]*holder{}}
		m.clients[r.Peer] = c
	}
	if r.Boot != 0 {
		m.noteBootLocked(c, r.Boot)
	}
	h := c.holders[key]
	if h == nil {
		if adding && (int(m.count.Load()) >= m.cfg.Holders || len(c.holders) >= max(m.cfg.Holders/4, 1)) {
			m.forgetUnusedLocked(c)
			m.mu.Unlock()
			return nil, errTooMany
		}
		h = m.addHolderLocked(c, key, r)
		h.verifier.Store(verifier)
	}
	h.users++
	m.mu.Unlock()
	if err := m.await(ctx, h); err != nil {
		return nil, err
	}
	return h, nil
}

func (m *Manager) addHolderLocked(c *client, key holderKey, r Request) *holder {
	r.Start, r.End = 0, fabric.LockEnd
	h := &holder{
		holderKey: key, client: c, from: cmp.Or(r.From, r.Addr), source: r.Portal, fs: newClientFS(&r), whole: r.lock(),
		turn: make(chan struct{}, 1), waits: map[fabric.Lock]*wait{},
	}
	c.holders[key] = h
	if m.files[key.fileKey] == nil {
		m.files[key.fileKey] = map[*holder]bool{}
	}
	m.files[key.fileKey][h] = true
	m.count.Add(1)
	return h
}

// await waits for the turn of a holder whose users include the caller. After an error they no longer do.
func (m *Manager) await(ctx context.Context, h *holder) error {
	select {
	case h.turn <- struct{}{}:
	case <-ctx.Done():
		m.mu.Lock()
		defer m.mu.Unlock()
		if h.users--; h.users == 0 { // nobody has the turn
			m.forgetIfEmptyLocked(h)
		}
		return fabric.Canceled
	}
	m.mu.Lock()
	abandoned := h.abandoned
	h.abandoned = false
	m.mu.Unlock()
	if abandoned {
		h.drop()
	}
	return nil
}

// leave ends a turn and a use.
func (m *Manager) leave(h *holder) {
	h.fenced.Store(len(h.lost) > 0)
	m.mu.Lock()
	defer m.mu.Unlock()
	h.client.used = time.Now()
	if h.users--; h.users == 0 {
		m.forgetIfEmptyLocked(h)
	}
	<-h.turn
}

// forgetIfEmptyLocked must be called only for a holder without users.
func (m *Manager) forgetIfEmptyLocked(h *holder) {
	if len(h.held)+len(h.lost) > 0 || h.dirty.Load() {
		return
	}
	delete(h.client.holders, h.holderKey)
	if delete(m.files[h.fileKey], h); len(m.files[h.fileKey]) == 0 {
		delete(m.files, h.fileKey)
	}
	m.count.Add(-1)
	m.forgetUnusedLocked(h.client)
}

// forgetUnusedLocked removes a client that has no holders and is not monitored.
func (m *Manager) forgetUnusedLocked(c *client) {
	if len(c.holders) == 0 && !c.monitored {
		delete(m.clients, c.Peer)
	}
}

// took records a lock that the client has been told of.
func (h *holder) took(l fabric.Lock) { h.held, h.lost = h.held.with(l), h.lost.without(l) }

// drop gives up all locks and waits. repair then tells the hub.
func (h *holder) drop() {
	for _, w := range h.waits {
		h.endWait(w)
	}
	h.held, h.lost = nil, nil
	h.dirty.Store(true)
}

// restore makes the hub's locks in l's range those of held. If that fails, a sweep tries again.
func (h *holder) restore(ctx context.Context, l fabric.Lock) error {
	h.releases++
	locked, gaps := h.held.split(l)
	var err error
	for _, x := range gaps {
		if err == nil {
			err = h.fs.Unlock(ctx, h.ino, x)
		}
	}
	for _, x := range locked {
		if err == nil && !x.Exclusive { // the hub may have it as exclusive
			err = h.fs.TryLock(ctx, h.ino, x)
		}
	}
	switch fabric.CodeOf(err) {
	case fabric.OK, fabric.Stale, fabric.Locked, fabric.ReadOnly: // trying again would not help
		return nil
	}
	h.dirty.Store(true)
	return err
}

var errNotKept = &fabric.Error{Op: "reclaim", Code: fabric.Locked, Err: errors.New("the hub no longer has the lock")}

// retake takes a lock that the client believes it has. An exclusive one must still be at the hub: otherwise another holder
// may have come and gone, and the client would write on the strength of what it read before. It then returns Locked.
func (h *holder) retake(ctx context.Context, l fabric.Lock) error {
	if l.Exclusive {
		stranger := l
		stranger.Owner = ^l.Owner
		found, free, err := h.fs.TestLock(ctx, h.ino, stranger)
		if err != nil {
			return err
		}
		if free || found.Kind != l.Kind || found.Owner != l.Owner {
			return errNotKept
		}
	}
	err := h.fs.TryLock(context.WithValue(ctx, caller.ReclaimsKey{}, true), h.ino, l)
	if code := fabric.CodeOf(err); code == fabric.Canceled || code == fabric.Unavailable {
		h.held = h.held.with(l) // the hub may still grant it, and it must then end with its client
	}
	return err
}

// repair makes the hub agree with held. If the node's session may have been lost, and its locks with it, it takes again
// the shared ones that are still free.
func (m *Manager) repair(ctx context.Context, h *holder) error {
	if h.dirty.Swap(false) {
		if err := h.restore(ctx, h.whole); err != nil {
			return err
		}
	}
	verifier := h.source.Verifier()
	if verifier == h.verifier.Load() {
		return nil
	}
	for _, l := range h.held {
		if l.Moves() { // its client reclaims it
			continue
		}
		switch err := h.retake(ctx, l); fabric.CodeOf(err) {
		case fabric.OK:
		case fabric.Locked, fabric.Stale, fabric.ReadOnly, fabric.NoSpace:
			m.lose(h, l, err)
		default:
			return err
		}
	}
	h.verifier.Store(verifier)
	return nil
}

// maxLost bounds the lost ranges of a holder. Beyond it, the whole file counts as lost.
const maxLost = 1024

// lose records that a lock has ended. The protocol has no way to tell the client.
func (m *Manager) lose(h *holder, l fabric.Lock, cause error) {
	m.log.Error("nfs: a client has lost a lock", "client", h.from, "name", h.client.Name,
		"portal", h.portal, "inode", h.ino, "exclusive", l.Exclusive, "err", cause)
	h.held = h.held.without(l)
	if !l.Exclusive {
		return
	}
	if len(h.lost) >= maxLost {
		l.Start, l.End = 0, fabric.LockEnd
	}
	h.lost = h.lost.with(l)
}
