package nfs

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/traffic/observe"
	"github.com/spokefs/spokefs/protocols/nfs/internal/lockmgr"
)

// Server serves portals over NFS. New starts nothing; Serve and ServePortmap own goroutines and
// end them before they return. Several Serve may run at once.
type Server struct {
	cfg     Config
	portals fabric.Portals
	log     *slog.Logger
	mem     *memory
	files   *files
	mounts  mounts
	locks   *lockmgr.Manager
	groups  *groupCache // nil if the groups in calls are believed
	lockOps map[uint32]*observe.Op
	ops     [len(procedureNames)]*observe.Op

	// These are for version 4.
	state    *clientState
	lender   *lender
	ops4     []*observe.Op
	running4 chan struct{} // semaphore for runVersion4
	serves   atomic.Int32  // how many calls of Serve are running

	// requests keeps *request with its reply's memory, which MaxList bounds.
	requests sync.Pool

	mu      sync.Mutex // guards what follows
	clients map[netip.Addr]int
	total   int
}

// New makes a server of the given portals.
func New(cfg Config, portals fabric.Portals, log *slog.Logger) *Server {
	cfg = cfg.WithDefaults()
	s := &Server{
		lockOps: lockOps(cfg.Meter), groups: newGroupCache(cfg.Groups, log),
		cfg: cfg, portals: portals, log: log, ops: procedureOps(cfg.Meter),
		mem:      newMemory(cfg.MaxRecord, cfg.Memory),
		files:    newFiles(cfg.OpenFiles, cfg.IdleFile),
		clients:  map[netip.Addr]int{},
		requests: sync.Pool{New: func() any { return &request{out: enc{make([]byte, 0, 320)}} }},
	}
	s.locks = lockmgr.New(cfg.lockConfig(s.notifyRestart), portals, log)
	s.state = newClientState(cfg, s.files, s.locks)
	s.lender = &lender{state: s.state, scope: cfg.Delegations, log: log}
	s.ops4 = operationOps(cfg.Meter)
	s.running4 = make(chan struct{}, 1)
	return s
}

// Serve answers NFS, MOUNT, NLM and NSM on l until ctx ends or l fails; it closes l, waits for what runs,
// and returns nil if ctx ended.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var done sync.WaitGroup
	done.Go(func() { s.files.run(ctx) })
	done.Go(func() { s.locks.Run(ctx) })
	done.Go(func() { s.runVersion4(ctx) })
	s.serves.Add(1)
	err := s.listen(ctx, l, s.answerer())
	cancel()
	done.Wait()
	if s.serves.Add(-1) == 0 {
		s.state.closeFiles()
	}
	s.files.closeAll()
	return err
}

// answerer makes the reply to one record in r.out, whose first markSize bytes are left for the
// record mark; it returns false if the record gets no reply, which closes the connection.
type answerer func(ctx context.Context, r *request, record []byte) bool

// answerer returns the answerer of the NFS port.
func (s *Server) answerer() answerer {
	all := programs{
		programNFS: {3, uint32(s.cfg.MaxVersion), s.nfs}, programMount: {3, 3, s.mount},
		programNLM: {versionNLM, versionNLM, s.nlm}, programNSM: {versionNSM, versionNSM, s.nsm},
	}
	return func(ctx context.Context, r *request, record []byte) bool { return r.run(ctx, record, all) }
}

// listen accepts connections and serves them.
func (s *Server) listen(ctx context.Context, l net.Listener, answer answerer) error {
	stop := context.AfterFunc(ctx, func() { l.Close() })
	defer stop()
	defer l.Close()
	// connCtx is for the connections. An error of Accept is judged by ctx, which is done before l is closed, whereas
	// a derived context may be done only afterwards.
	connCtx, cancel := context.WithCancel(ctx)
	var done sync.WaitGroup
	defer done.Wait()
	defer cancel()
	for pause := time.Duration(0); ; {
		c, err := l.Accept()
		if err != nil {
			if ctx.Err() != nil {
				return nil
			}
			if errors.Is(err, net.ErrClosed) {
				return err
			}
			// A temporary error, such as too many open files.
			pause = min(max(2*pause, 5*time.Millisecond), time.Second)
			s.log.Warn("nfs: accept failed; will retry", "error", err, "pause", pause)
			select {
			case <-time.After(pause):
			case <-ctx.Done():
			}
			continue
		}
		pause = 0
		from := addrOf(c.RemoteAddr())
		if !s.enter(from) {
			s.log.Warn("nfs: too many connections", "client", from)
			c.Close()
			continue
		}
		done.Go(func() {
			defer s.leave(from)
			s.serve(connCtx, c, from, answer)
		})
	}
}

func addrOf(a net.Addr) netip.Addr {
	p, err := netip.ParseAddrPort(a.String())
	if err != nil {
		return netip.Addr{}
	}
	return p.Addr().Unmap()
}

// enter counts a new connection, and reports whether the limits allow it.
func (s *Server) enter(from netip.Addr) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.total >= s.cfg.Connections || s.clients[from] >= s.cfg.PerClient {
		return false
	}
	s.total++
	s.clients[from]++
	return true
}

func (s *Server) leave(from netip.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total--
	if s.clients[from]--; s.clients[from] == 0 {
		delete(s.clients, from)
	}
}
