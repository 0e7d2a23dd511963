// Package lockmgr holds locks at the hub on behalf of NFS clients. It has the state behind the NLM and NSM protocols
// and the locks of version 4, and knows nothing of their encoding.
//
// The locks are of kind fabric.LockNFS, which the hub keeps while the node restarts. Their owner numbers are derived
// from the client's identity, so a client that reclaims a lock takes over the one that the hub has kept for it.
package lockmgr

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// Config configures a Manager. nfs.Config describes the fields.
type Config struct {
	Node                    Node // nil: nothing survives a restart
	Notify                  Notify
	Grace, Lease            time.Duration
	Clients, Holders, Waits int
}

// Node is nfs.LockNode.
type Node interface {
	LoadLockClients() ([]byte, error)
	SaveLockClients([]byte) error
	KeepInheritedLocks() (kept map[uint64]bool)
	ReleaseInheritedLocks(ctx context.Context) error
}

// Notify tells a client that the server has restarted, and now has the given state number.
type Notify func(ctx context.Context, p Peer, state uint32) error

// Peer identifies a client. Machines behind one address differ by the names that they give, and a machine numbers its
// processes separately for each address at which it reaches the server.
type Peer struct {
	Addr   netip.Addr `json:"address"`
	Name   string     `json:"name"`
	Server netip.Addr `json:"server"`
	// Leased marks a client of version 4; see leased.go.
	Leased bool `json:"leased,omitempty"`
}

// Request is what a process at a client asks for.
type Request struct {
	Peer
	// From is the client's address for the log, if Peer.Addr only stands for it.
	From netip.Addr
	// Boot is the client's state number, which changes when it restarts. 0 means unknown.
	Boot    uint32
	Process uint32
	Owner   string // takes the place of Process at a leased client
	// Claim is the number of the fabric.ClientClaim under which the lock moves with its client, or 0. The hub keeps such a lock
	// over a restart or a lost session, so its client need not be in the stored list.
	Claim      uint32
	Portal     fabric.Portal
	Ino        fabric.Ino
	Exclusive  bool
	Start, End uint64
}

// lock returns the request as the hub sees it.
func (r *Request) lock() fabric.Lock {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %s %d %s%s", r.Addr, r.Server, r.Process, r.Name, r.Owner))
	return fabric.Lock{
		Kind: fabric.LockNFS, Exclusive: r.Exclusive, Start: r.Start, End: r.End,
		Owner: binary.BigEndian.Uint64(sum[:]), PID: r.Process&^fabric.ClaimBit | r.Claim,
	}
}

// Errors of the manager. The others are those of fabric.FS.
var (
	ErrGrace   = errors.New("only reclaims are accepted in the grace period")
	ErrBlocked = errors.New("the lock will be granted by a callback")
)

// Manager is safe for concurrent use.
type Manager struct {
	cfg     Config
	portals fabric.Portals
	log     *slog.Logger
	grace   atomic.Bool
	count   atomic.Int64  // of holders; changed under mu
	wake    chan struct{} // starts a sweep; capacity 1
	allBack chan struct{} // ends the grace period early; capacity 1
	saving  sync.Mutex    // held while the list of clients is written, and taken before mu
	workers sync.WaitGroup
	// ctx ends when the last Run returns.
	ctx    context.Context
	cancel context.CancelFunc

	mu      sync.Mutex // guards the fields below, and is not held across I/O
	runs    int
	state   uint32 // the server's state number: odd, and greater after each restart with clients
	clients map[Peer]*client
	files   map[fileKey]map[*holder]bool
	waits   int
	kept    map[uint64]bool // the namespaces whose locks the hub has kept over the restart
}

// client is a machine that has, or recently had, locks. Manager.mu guards it.
type client struct {
	Peer
	boot      uint32
	holders   map[holderKey]*holder
	monitored bool // it belongs in the stored list
	stored    bool // it is in the stored list
	inherited bool // it may have locks from before the restart
	reclaimed bool // it has said that it needs no more of those
	used      time.Time
}

// New returns a manager, which is in its grace period if clients had locks before. Run must be called.
func New(cfg Config, portals fabric.Portals, log *slog.Logger) *Manager {
	m := &Manager{
		cfg: cfg, portals: portals, log: log, wake: make(chan struct{}, 1), allBack: make(chan struct{}, 1),
		clients: map[Peer]*client{}, files: map[fileKey]map[*holder]bool{},
	}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.load()
	return m
}

// Run does the background work until ctx ends. It may be called several times at once, and the manager stops with the
// last call. Granted locks stay at the hub.
func (m *Manager) Run(ctx context.Context) {
	m.mu.Lock()
	if m.runs++; m.runs == 1 {
		m.goLocked(m.runGrace)
		m.goLocked(m.runSweeps)
	}
	m.mu.Unlock()
	<-ctx.Done()
	m.mu.Lock()
	m.runs--
	last := m.runs == 0
	if last {
		m.cancel()
	}
	m.mu.Unlock()
	if last {
		m.workers.Wait()
	}
}

// goLocked starts a worker, unless the manager has stopped.
func (m *Manager) goLocked(work func()) {
	if m.ctx.Err() == nil {
		m.workers.Go(work)
	}
}

// State returns the server's state number.
func (m *Manager) State() uint32 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state
}

// admit returns an error if no new lock can be granted now.
func (m *Manager) admit(r *Request, reclaim bool) error {
	if m.grace.Load() && !reclaim && !m.keptAtHub(r.Portal) {
		return ErrGrace
	}
	return nil
}

// keptAtHub reports whether the hub guards the locks from before the restart, so that new ones need not wait for the
// end of the grace period.
func (m *Manager) keptAtHub(p fabric.Portal) bool {
	id := p.ID()
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.kept[id]
}

// Test returns a lock that is in the way of a request, if there is one.
func (m *Manager) Test(ctx context.Context, r Request) (other fabric.Lock, free bool, err error) {
	if err := m.admit(&r, false); err != nil {
		return other, false, err
	}
	return r.Portal.As(fabric.Cred{}).TestLock(ctx, r.Ino, r.lock())
}

// Lock takes a lock, or returns fabric.Locked. If grant is not nil it returns ErrBlocked instead, and calls grant once
// it has the lock. A request may be repeated.
func (m *Manager) Lock(ctx context.Context, r Request, grant Grant) error {
	return m.take(ctx, r, false, func(h *holder, _ error) error {
		if grant == nil {
			return fabric.Locked
		}
		return m.startWait(h, r.lock(), grant)
	})
}

// Reclaim takes a lock that the client had before the server restarted.
func (m *Manager) Reclaim(ctx context.Context, r Request) error {
	return m.take(ctx, r, true, func(h *holder, cause error) error {
		m.lose(h, r.lock(), cause)
		return fabric.Locked
	})
}

// take tries to take a lock, and calls taken if somebody else has it.
func (m *Manager) take(ctx context.Context, r Request, reclaim bool, taken func(*holder, error) error) error {
	if err := m.admit(&r, reclaim); err != nil {
		return err
	}
	h, err := m.enter(ctx, r, true)
	if err != nil {
		return err
	}
	defer m.leave(h)
	if r.Claim == 0 {
		if err := m.monitor(h.client); err != nil {
			return err
		}
	}
	if err := m.repair(ctx, h); err != nil {
		return err
	}
	l := r.lock()
	if r.Leased {
		h.endOverlappingWaits(l)
	}
	if reclaim {
		err = h.retake(ctx, l)
	} else {
		err = h.fs.TryLock(ctx, h.ino, l)
	}
	switch fabric.CodeOf(err) {
	case fabric.OK:
		h.took(l)
		if w := h.waits[l]; w != nil { // the client asked again before it got the callback
			h.endWait(w)
		}
		return nil
	case fabric.Locked:
		return taken(h, err)
	default:
		return err
	}
}

// Unlock releases a process's locks in a range. It works in the grace period too, since the hub has kept the locks.
func (m *Manager) Unlock(ctx context.Context, r Request) error {
	h, err := m.enter(ctx, r, false)
	if err != nil {
		return err
	}
	defer m.leave(h)
	l := r.lock()
	h.held, h.lost = h.held.without(l), h.lost.without(l)
	return h.restore(ctx, l)
}

// Guards reports whether a client has or awaits a lock on a file, so that its writes must pass this manager's CheckWrite.
func (m *Manager) Guards(from netip.Addr, p fabric.Portal, ino fabric.Ino) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	for h := range m.files[fileKey{p.Name(), ino}] {
		if h.client.Addr == from {
			return true
		}
	}
	return false
}

// CheckWrite returns Fenced if a client has lost an exclusive lock on a file, and has not yet unlocked
// it. A WRITE does not say which process it comes from.
func (m *Manager) CheckWrite(ctx context.Context, from netip.Addr, p fabric.Portal, ino fabric.Ino) error {
	if m.count.Load() == 0 {
		return nil
	}
	verifier := p.Verifier()
	var doubtful []*holder
	m.mu.Lock()
	for h := range m.files[fileKey{p.Name(), ino}] {
		if h.client.Addr == from && !h.abandoned && (h.fenced.Load() || h.verifier.Load() != verifier) {
			h.users++
			doubtful = append(doubtful, h)
		}
	}
	m.mu.Unlock()
	var errs error
	for _, h := range doubtful {
		err := m.await(ctx, h)
		if err == nil {
			if err = m.repair(ctx, h); err == nil && len(h.lost) > 0 {
				err = fabric.Fenced
			}
			m.leave(h)
		}
		if errs == nil {
			errs = err
		}
	}
	return errs
}
