package nfs

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/observe"
	"github.com/spokefs/spokefs/protocols/nfs/internal/lockmgr"
	"github.com/spokefs/spokefs/protocols/nfs/internal/nfs4"
	"github.com/spokefs/spokefs/protocols/nfs/internal/rpc"
	"github.com/spokefs/spokefs/protocols/nfs/internal/vfs"
)

// Server serves portals over NFS. New starts nothing; Serve and ServePortmap own goroutines and
// end them before they return. Several Serve may run at once.
type Server struct {
	cfg       Config
	log       *slog.Logger
	rpc       *rpc.Server
	forwarded *rpc.Server // for the connections of other nodes, which forward only what they believe
	exports   *vfs.Exports
	files     *vfs.Files
	mounts    mounts
	locks     *lockmgr.Manager
	v4        *nfs4.Server
	lockOps   map[uint32]*observe.Op
	ops       [len(procedureNames)]*observe.Op
	serves    atomic.Int32 // how many calls of Serve are running
}

// New makes a server of the given portals.
func New(cfg Config, portals fabric.Portals, log *slog.Logger) *Server {
	cfg = cfg.WithDefaults()
	clients := cfg.rpcConfig()
	clients.Trust = newJudge(cfg).trust
	s := &Server{
		cfg: cfg, log: log, lockOps: lockOps(cfg.Meter), ops: procedureOps(cfg.Meter),
		rpc:       rpc.NewServer(clients, log),
		forwarded: rpc.NewServer(cfg.rpcConfig(), log),
		exports:   vfs.NewExports(portals, cfg.Groups, log),
		files:     vfs.NewFiles(cfg.OpenFiles, cfg.IdleFile),
	}
	s.exports.FollowRestoredRoots(cfg.RootNode, log)
	s.locks = lockmgr.New(cfg.lockConfig(s.notifyRestart), portals, log)
	s.v4 = nfs4.NewServer(cfg.version4Config(), s.exports, s.files, s.locks, log)
	return s
}

// Serve answers NFS, MOUNT, NLM and NSM on l until ctx ends or l fails; it closes l, waits for what runs,
// and returns nil if ctx ended.
func (s *Server) Serve(ctx context.Context, l net.Listener) error { return s.serve(ctx, s.rpc, l) }

func (s *Server) serve(ctx context.Context, conns *rpc.Server, l net.Listener) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var done sync.WaitGroup
	done.Go(func() { s.files.Run(ctx) })
	done.Go(func() { s.locks.Run(ctx) })
	done.Go(func() { s.v4.Run(ctx) })
	s.serves.Add(1)
	err := conns.Listen(ctx, l, s.answerer())
	cancel()
	done.Wait()
	if s.serves.Add(-1) == 0 {
		s.v4.Close()
	}
	s.files.CloseAll()
	return err
}

// answerer returns the answerer of the NFS port.
func (s *Server) answerer() rpc.Answerer {
	guard := func(p rpc.Program, guarded func(procedure uint32) bool) rpc.Program {
		p.Guarded = guarded
		return p
	}
	isNoPing := func(procedure uint32) bool { return procedure != 0 }
	isMount := func(procedure uint32) bool { return procedure == procedureMount }
	return rpc.Programs{
		rpc.ProgramNFS:   guard(vfs.NewProgram(3, uint32(s.cfg.MaxVersion), s.nfs), isNoPing),
		rpc.ProgramMount: guard(vfs.NewProgram(3, 3, s.mount), isMount),
		rpc.ProgramNLM:   guard(vfs.NewProgram(versionNLM, versionNLM, s.nlm), isNoPing),
		rpc.ProgramNSM:   vfs.NewProgram(versionNSM, versionNSM, s.nsm),
	}.Answer
}
