// Package nfs4 serves NFS 4.1 and 4.2. A compound runs the operations that ops.go lists. Package state4 decides about
// clients, sessions, opens and delegations, and clientState holds the files and connections behind them.
package nfs4

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric/observe"
	"github.com/spokefs/spokefs/protocols/nfs/internal/lockmgr"
	"github.com/spokefs/spokefs/protocols/nfs/internal/vfs"
)

// Config holds the settings of a Server. nfs.Config describes them, and fills in their defaults.
type Config struct {
	MaxIO, MaxRecord, MaxList                    int
	Clients, Sessions, Slots, Operations, States int
	Lease, LockGrace                             time.Duration
	Delegations                                  string
	Meter                                        *observe.Meter
	Hub                                          Hub      // may be nil
	Siblings                                     Siblings // likewise
}

// Server answers the calls of version 4. It shares its exports, open files and locks with version 3.
type Server struct {
	cfg     Config
	log     *slog.Logger
	exports *vfs.Exports
	files   *vfs.Files
	locks   *lockmgr.Manager
	state   *clientState
	lender  *lender
	ops     []*observe.Op
	running chan struct{} // semaphore for Run
}

// NewServer starts nothing.
func NewServer(cfg Config, exports *vfs.Exports, files *vfs.Files, locks *lockmgr.Manager, log *slog.Logger) *Server {
	state := newClientState(cfg, files, locks)
	return &Server{
		cfg: cfg, log: log, exports: exports, files: files, locks: locks, state: state,
		lender: &lender{state: state, scope: cfg.Delegations, log: log},
		ops:    operationOps(cfg.Meter), running: make(chan struct{}, 1),
	}
}

// releaseTime is how long a stopping server waits for the hub. The end of the node's session releases its claims too.
const releaseTime = 2 * time.Second

// Close leaves the clients to the next process or to other nodes. The lock manager must have stopped, so that their locks
// stay at the hub.
func (s *Server) Close() {
	cs := s.state
	cs.lock()
	for _, v := range cs.visits {
		cs.evictLocked(v)
	}
	claims := slices.Concat(slices.Collect(maps.Values(cs.claims))...)
	cs.unlock()
	ctx, cancel := context.WithTimeout(context.Background(), releaseTime)
	defer cancel()
	for _, cl := range claims {
		await(ctx, cl.done)
	}
}

// Run does the background work of version 4 until ctx ends. Of several calls, one works at a time.
func (s *Server) Run(ctx context.Context) {
	select {
	case s.running <- struct{}{}:
		defer func() { <-s.running }()
	case <-ctx.Done():
		return
	}
	var done sync.WaitGroup
	defer done.Wait()
	done.Go(func() { s.lender.run(ctx) })
	every(ctx, leaseTick, func() {
		lost := s.state.lock().Advance(leaseTick)
		s.state.orphans.Advance(leaseTick)
		s.state.unlock()
		for _, c := range lost {
			s.log.Warn("nfs: a client's lease has expired; freeing its opens and locks", "client", c.Addr, "name", c.Owner)
		}
	})
}

func every(ctx context.Context, d time.Duration, work func()) {
	tick := time.NewTicker(d)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			work()
		case <-ctx.Done():
			return
		}
	}
}
