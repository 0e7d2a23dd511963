package consensus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/metadb"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/storage/disk"
)

// Machine applies what is committed. One goroutine at a time calls it.
type Machine interface {
	// Apply applies committed commands as one batch that includes the last index, and returns a result for each.
	// Several may share an index. Those with an index up to Applied() get a nil result.
	Apply(indexes []uint64, cmds [][]byte) [][]byte
	// Applied returns the index of the last applied command, whether or not it is flushed.
	Applied() uint64
	// View returns the applied state, for a comparison. done releases it.
	View() (v kv.View, done func())
	// Checkpoint makes the applied state durable and saves a copy of it under name.
	Checkpoint(name string) error
	// Checkpoints lists the existing checkpoints.
	Checkpoints() ([]string, error)
	// Restore replaces the state with a checkpoint, which is kept.
	Restore(name string) error
	// Forget removes a checkpoint, if it exists. One that is being exported is removed afterwards.
	Forget(name string) error
	// Export returns a checkpoint as a stream of size bytes, for another node.
	Export(name string) (files io.ReadCloser, size int64, err error)
	// Import durably creates a checkpoint from such a stream. If it fails, it leaves nothing behind.
	Import(name string, files io.Reader) error
}

// Voter is one member of the group.
type Voter struct {
	ID   string // the hub node's name
	Addr string // where its peers reach it
}

// Config configures one group's log. WithDefaults fills in the zero fields.
type Config struct {
	// Group names the group on the shared listener.
	Group string
	// Node is this hub node's name.
	Node string
	// Voters is the initial configuration of a new group, and must be the same at each founding member. If it is empty,
	// this node waits for the leader to add it.
	Voters []Voter
	// AfterTerm is a term that all of this log's must exceed, because an earlier log of the same state has used it.
	AfterTerm fabric.Term
	// Election is how long a follower waits for its leader. Failover takes about twice as long. Default 500 ms, so that
	// three rounds fit into a 3 s failover.
	Election time.Duration
	// MaxEntry bounds the bytes of one command. An entry takes no more commands once it has as many bytes, so it stays below twice
	// that. Default 1 MiB.
	MaxEntry int
	// MaxQueue limits the queued proposals; further ones block. Default 4096.
	MaxQueue int
	// MaxInFlight limits the entries that are proposed and not yet committed. While they are written, the next one
	// collects commands. More would make smaller entries, each with an fsync at every node. Default 2.
	MaxInFlight int
	// SnapshotEvery is the number of entries between snapshots. Default 50,000.
	SnapshotEvery uint64
	// Trailing is the number of entries kept after a snapshot for followers that lag. Default 100,000.
	Trailing uint64
	// Segment is the size of the log's files in bytes, and the unit in which it is truncated. Default 16 MiB.
	Segment int
	// MaxLog is the size of the log in bytes at which it is cut to half of that, however few entries
	// it has, unless a member that was sent a snapshot needs them. Default 2 GiB.
	MaxLog int64
	// MaxMessage bounds the bytes of entries in one replication message; a larger entry travels alone.
	// Default 8 MiB.
	MaxMessage int
}

// WithDefaults returns c with its zero fields filled.
func (c Config) WithDefaults() Config {
	if c.Election == 0 {
		c.Election = 500 * time.Millisecond
	}
	if c.MaxEntry == 0 {
		c.MaxEntry = 1 << 20
	}
	if c.MaxQueue == 0 {
		c.MaxQueue = 4096
	}
	if c.MaxInFlight == 0 {
		c.MaxInFlight = 2
	}
	if c.SnapshotEvery == 0 {
		c.SnapshotEvery = 50_000
	}
	if c.Trailing == 0 {
		c.Trailing = 100_000
	}
	if c.Segment == 0 {
		c.Segment = 16 << 20
	}
	if c.MaxLog == 0 {
		c.MaxLog = 2 << 30
	}
	if c.MaxMessage == 0 {
		c.MaxMessage = 8 << 20
	}
	return c
}

// Deps are the dependencies of a Log.
type Deps struct {
	// Disk holds the Raft log. It must have a path: raft-wal opens its own files.
	Disk disk.Dir
	// Stream reaches the group's other nodes; Mux makes one from a shared listener.
	Stream raft.StreamLayer
	// Relay, if not nil, is a second stream layer that carries followers' proposals to the leader.
	Relay raft.StreamLayer
	// LowOnSpace, if set, reports whether the disk is filling up. The log then keeps only a few segments.
	LowOnSpace func() bool
	// Fatal is called when the log cannot be written; it must not return.
	Fatal func(error)
	Slog  *slog.Logger
}

// Log is one group's log on this node. It implements hub.Log.
type Log struct {
	cfg       Config
	raft      *raft.Raft
	fsm       *fsm
	relay     *relay
	wal       *wal.WAL
	disk      *diskWatch
	transport *raft.NetworkTransport
	inbox     *inbox
	catchUps  *catchUps
	proposals chan *proposal // the queue of the proposer
	inFlight  chan struct{}  // one slot for each entry that is proposed and not yet answered
	ctx       context.Context
	cancel    context.CancelFunc
	done      sync.WaitGroup

	mu      sync.Mutex    // guards the leadership state below
	ours    bool          // Raft has said that this node leads
	changed chan struct{} // closed and replaced when ours or the term changes
}

// proposal waits in the queue. A nil cmd is a barrier.
type proposal struct {
	cmd    []byte
	answer chan answer // capacity 1
}

type answer struct {
	result []byte
	index  uint64 // of the entry
	err    error
}

// New opens or creates the log and starts taking part in the group.
func New(cfg Config, m Machine, deps Deps) (*Log, error) {
	cfg = cfg.WithDefaults()
	if deps.Disk.Path() == "" {
		return nil, fmt.Errorf("consensus: the disk of group %s has no path", cfg.Group)
	}
	deps.Fatal = naming(deps.Disk, deps.Fatal)
	logger := newLogger(deps.Slog)
	if err := finishRotation(deps.Disk.Path()); err != nil {
		return nil, fmt.Errorf("consensus: group %s: %w", cfg.Group, err)
	}
	meta := &metadb.BoltMetaDB{}
	w, err := wal.Open(deps.Disk.Path(), wal.WithLogger(logger), wal.WithSegmentSize(cfg.Segment), wal.WithMetaStore(meta))
	if err != nil {
		meta.Close() // raft-wal leaves it open, and the next attempt would wait for its lock forever
		return nil, fmt.Errorf("consensus: group %s: %w", cfg.Group, err)
	}
	snaps, err := openSnapshots(deps.Disk.Path(), m, logger)
	if err != nil {
		w.Close()
		return nil, fmt.Errorf("consensus: group %s: %w", cfg.Group, err)
	}
	network := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: deps.Stream, MaxPool: 4, MaxRPCsInFlight: maxPipelined, Timeout: messageTime, Logger: logger,
	})
	l := &Log{
		cfg: cfg, wal: w, disk: newDiskWatch(), transport: network, inbox: newInbox(), fsm: newFSM(m),
		catchUps:  &catchUps{lowOnSpace: deps.LowOnSpace},
		proposals: make(chan *proposal, cfg.MaxQueue),
		inFlight:  make(chan struct{}, cfg.MaxInFlight),
		changed:   make(chan struct{}),
	}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	if err := l.start(&durable{WAL: w, fatal: deps.Fatal, disk: l.disk, catchUps: l.catchUps}, snaps, logger); err != nil {
		network.Close()
		w.Close()
		return nil, fmt.Errorf("consensus: group %s: %w", cfg.Group, err)
	}
	l.done.Go(func() { l.boundLog(deps) })
	if deps.Relay != nil {
		l.relay = newRelay(l, deps.Relay)
		l.done.Go(l.relay.serve)
		l.done.Go(l.watchJoins)
	}
	return l, nil
}

// start bootstraps a group that has no log yet and starts raft, the proposer and the watcher.
func (l *Log) start(store *durable, snaps *snapshots, logger hclogger) error {
	if err := snaps.mend(); err != nil {
		return err
	}
	if err := store.dropIfReplaced(snaps); err != nil {
		return err
	}
	led := make(chan bool, 16)
	conf := raft.DefaultConfig()
	conf.LocalID = raft.ServerID(l.cfg.Node)
	conf.HeartbeatTimeout, conf.ElectionTimeout = l.cfg.Election, l.cfg.Election
	// A committed entry proves leadership, not this lease, so a busy leader need not step down early.
	conf.LeaderLeaseTimeout = l.cfg.Election
	conf.BatchApplyCh, conf.MaxAppendEntries = true, maxEntriesInMessage
	conf.SnapshotThreshold, conf.TrailingLogs = l.cfg.SnapshotEvery, l.cfg.Trailing
	conf.SnapshotInterval = 30 * time.Second
	conf.NoSnapshotRestoreOnStart = true // the machine's own store is at least as new
	conf.NotifyCh, conf.Logger = led, logger
	conf.ShutdownOnRemove = false // our caller shuts the node down

	exists, err := raft.HasExistingState(store, store, snaps)
	if err != nil {
		return err
	}
	if !exists && len(l.cfg.Voters) > 0 {
		var first raft.Configuration
		for _, v := range l.cfg.Voters {
			first.Servers = append(first.Servers, raft.Server{ID: raft.ServerID(v.ID), Address: raft.ServerAddress(v.Addr)})
		}
		if l.fsm.machine.Applied() > 0 && len(first.Servers) == 1 {
			err = l.inherit(snaps, first)
		} else {
			err = raft.BootstrapCluster(conf, store, store, snaps, l.transport, first)
		}
		if err != nil {
			return err
		}
	}
	if err := store.raiseTerm(uint64(l.cfg.AfterTerm)); err != nil {
		return err
	}
	recent, err := raft.NewLogCache(16*l.cfg.MaxInFlight, store) // otherwise each entry is read back from disk to be sent and applied
	if err != nil {
		return err
	}
	log := &entries{LogCache: recent}
	r, err := raft.NewRaft(conf, l.fsm, log, store, snaps, transport{l.transport, l.cfg, store, l.inbox, l.catchUps})
	if err != nil {
		return err
	}
	l.raft = r
	l.transport.SetHeartbeatHandler(func(rpc raft.RPC) { l.inbox.answerHeartbeat(rpc, r.CurrentTerm()) })
	l.done.Go(func() { follower{r, l.inbox, log}.run(l.ctx, l.transport.Consumer()) })
	l.done.Go(l.propose)
	l.done.Go(func() { l.watch(led, logger) })
	return nil
}

// watch tracks whether this node leads, and whether its disk answers.
func (l *Log) watch(led <-chan bool, logger hclogger) {
	tick := time.NewTicker(l.cfg.Election)
	defer tick.Stop()
	for ours := false; ; {
		select {
		case ours = <-led:
		case <-tick.C:
			if withdrawn := l.checkDisk(logger); !withdrawn || !ours {
				continue
			}
			ours = false // there is a new leader, which raft learns only once its write returns
		case <-l.ctx.Done():
			return
		}
		l.mu.Lock()
		l.ours = ours
		close(l.changed)
		l.changed = make(chan struct{})
		l.mu.Unlock()
	}
}

// Leading implements hub.Log.
func (l *Log) Leading() (t fabric.Term, ours bool, changed <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return fabric.Term(l.raft.CurrentTerm()), l.ours && l.leads(), l.changed
}

// leads reports whether raft leads, and no later leader has been heard.
func (l *Log) leads() bool {
	_, deposed := l.inbox.leaderAfter(l.raft.CurrentTerm())
	return !deposed && l.raft.State() == raft.Leader
}

// Propose implements hub.Log.
func (l *Log) Propose(ctx context.Context, cmd []byte) ([]byte, error) {
	if len(cmd) == 0 || len(cmd) > l.cfg.MaxEntry {
		return nil, &fabric.Error{Op: "propose", Code: fabric.Invalid, Err: fmt.Errorf("command of %d bytes", len(cmd))}
	}
	a := l.enqueue(ctx, cmd)
	return a.result, a.err
}

// Barrier implements hub.Log.
func (l *Log) Barrier(ctx context.Context) error { return l.enqueue(ctx, nil).err }

// enqueue proposes a command, or a barrier if cmd is nil, and waits for its answer.
func (l *Log) enqueue(ctx context.Context, cmd []byte) answer {
	failed := func(code fabric.Code, err error) answer {
		return answer{err: &fabric.Error{Op: "propose", Code: code, Err: err}}
	}
	if err := ctx.Err(); err != nil {
		return failed(fabric.Canceled, err)
	}
	member := l.disk.untilWithdrawn()
	if member.Err() != nil {
		return answer{err: errStalled}
	}
	p := &proposal{cmd: cmd, answer: make(chan answer, 1)}
	select {
	case l.proposals <- p:
	case <-member.Done():
		return answer{err: errStalled}
	case <-ctx.Done():
		return failed(fabric.Canceled, ctx.Err())
	case <-l.ctx.Done():
		return failed(fabric.Unavailable, nil)
	}
	select {
	case a := <-p.answer:
		return a
	case <-member.Done():
		return failed(fabric.Unknown, errStalled.Err)
	case <-ctx.Done():
		return failed(fabric.Unknown, ctx.Err())
	case <-l.ctx.Done():
		return failed(fabric.Unknown, nil)
	}
}

// propose coalesces queued proposals into entries. It takes an in-flight slot first, so commands accumulate while the
// log is busy and go out singly while it is idle.
func (l *Log) propose() {
	var last flight
	for {
		select {
		case l.inFlight <- struct{}{}:
		case <-l.ctx.Done():
			return
		}
		batch := l.gather(last)
		if batch == nil {
			return
		}
		future := l.raft.Apply(encodeBatch(batch), l.cfg.Election)
		settled := make(chan struct{})
		last = flight{len(batch), settled}
		go func() { // Close does not wait for it: raft never answers an entry that is still in its queue at shutdown
			answerBatch(batch, future)
			close(settled)
			<-l.inFlight
		}()
	}
}

// flight is an entry that was proposed.
type flight struct {
	proposals int             // how many it has
	settled   <-chan struct{} // closed when they are answered
}

// gather waits for a proposal and takes all other queued ones that fit. It returns nil when the log closes. An entry
// costs an fsync and messages at every node whatever its size, so while the previous one is in flight, the next waits
// to become as large.
func (l *Log) gather(last flight) (batch []*proposal) {
	for size := 0; size < l.cfg.MaxEntry && len(batch) < l.cfg.MaxQueue; {
		isLargeEnough := len(batch) >= max(last.proposals, 1)
		if isLargeEnough && len(l.proposals) == 0 {
			break
		}
		select {
		case p := <-l.proposals:
			batch, size = append(batch, p), size+len(p.cmd)
		case <-last.settled:
			last = flight{}
		case <-l.ctx.Done():
			return nil
		}
	}
	return batch
}

func encodeBatch(batch []*proposal) []byte {
	cmds := make([][]byte, 0, len(batch))
	size := 16
	for _, p := range batch {
		if p.cmd != nil {
			cmds = append(cmds, p.cmd)
			size += len(p.cmd) + 5
		}
	}
	return appendEntry(make([]byte, 0, size), cmds)
}

// answerBatch answers a batch once its entry is applied, or its outcome has become unknowable.
func answerBatch(batch []*proposal, future raft.ApplyFuture) {
	err := future.Error()
	if err != nil {
		code := fabric.Unknown
		if errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrEnqueueTimeout) ||
			errors.Is(err, raft.ErrLeadershipTransferInProgress) {
			code = fabric.Unavailable
		}
		err = &fabric.Error{Op: "propose", Code: code, Err: err}
	}
	var results [][]byte
	if err == nil {
		results = future.Response().([][]byte)
	}
	for _, p := range batch {
		a := answer{err: err}
		if err == nil {
			a.index = future.Index()
		}
		if err == nil && p.cmd != nil {
			a.result, results = results[0], results[1:]
		}
		p.answer <- a
	}
}

// Snapshot takes a snapshot now and lets raft truncate its log.
func (l *Log) Snapshot() error {
	err := l.raft.Snapshot().Error()
	if errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return nil
	}
	return err
}

// Close transfers leadership to another member, if there is one, and closes the files. Proposals in flight return
// Unknown.
func (l *Log) Close() error {
	l.yield()
	err := l.raft.Shutdown().Error()
	l.cancel()
	l.fsm.stops.close()
	if l.relay != nil {
		err = errors.Join(err, l.relay.close())
	}
	l.done.Wait()
	return errors.Join(err, l.transport.Close(), l.wal.Close())
}
