package hub

import (
	"context"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/internal/surveys"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/internal/hedge"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/pack"
)

// Config configures a Namespace.
type Config struct {
	// Rights holds the limits of the rights table.
	Rights rights.Config
	// Tick is the time between checks of leases and recalls. It adds to rights.Margin. Default 250 ms.
	Tick time.Duration
	// MaxSessions is how many nodes may be attached. Default 4096.
	MaxSessions int
	// MaxCalls limits one session's concurrent calls; further ones wait. Default 1024, enough for all its slots and
	// some readers.
	MaxCalls int
	// MaxChanges limits the namespace's concurrent commands; further ones wait. Default 8192.
	MaxChanges int
	// MaxWants is how many wants one Acquire may have. Default 4096.
	MaxWants int
	// MaxOpen limits the open files that a renewal may list. Default 2^20.
	MaxOpen int
	// MaxPage limits the entries in one List reply. Default 2048. The wire cuts a page that does not fit into a message.
	MaxPage int
	// MaxFirst limits the file content in a Lookup reply, in bytes. Default 1 MiB.
	MaxFirst int
	// MaxMessages limits the messages queued for one node's event stream. Beyond it the stream ends, and the next one
	// starts with all unanswered recalls. Default 65,536.
	MaxMessages int
	// ListWait is how long a List waits for files that other nodes are writing, before it leaves out their
	// attributes. Default 5 s.
	ListWait time.Duration
	// Upkeep is the time between checks for scheduled snapshots, quotas that are still being counted, and failed
	// imports. Default 10 s.
	Upkeep time.Duration
	// MaxLockWaits limits the locks that one node may wait for. Default 8192, twice a node's own limit.
	MaxLockWaits int
	// Turn is how long a free lock is reserved for its first waiter. Default 2 s, which is enough for a distant node to
	// answer.
	Turn time.Duration
	// KeepLocks is how long the locks of a mount are reserved for its node's next process, once that has connected.
	// Default 1 min.
	KeepLocks time.Duration
	// SourceReads limits the concurrent GETs of one fetch of imported content, or of a migration. Each has a buffer of
	// 1 MiB, or 8 MiB in a migration, which makes half as many again to read ahead in large objects. Default 16.
	SourceReads int
	// RecoverWait is how long a read waits for spokes to upload a blob that the bucket has lost. Default 5 s.
	RecoverWait time.Duration
	// Races is how often a request that raced with changes starts over. Default 32.
	Races int
}

// WithDefaults fills in the zero fields.
func (c Config) WithDefaults() Config {
	set := func(p *int, v int) {
		if *p == 0 {
			*p = v
		}
	}
	c.Rights = c.Rights.WithDefaults()
	if c.Tick == 0 {
		c.Tick = 250 * time.Millisecond
	}
	if c.ListWait == 0 {
		c.ListWait = 5 * time.Second
	}
	if c.Upkeep == 0 {
		c.Upkeep = 10 * time.Second
	}
	set(&c.MaxSessions, 4096)
	set(&c.MaxCalls, 1024)
	set(&c.MaxChanges, 8192)
	set(&c.MaxWants, 4096)
	set(&c.MaxOpen, 1<<20)
	set(&c.MaxPage, 2048)
	set(&c.MaxFirst, 1<<20)
	set(&c.MaxMessages, 64<<10)
	set(&c.SourceReads, 16)
	set(&c.Races, 32)
	set(&c.MaxLockWaits, 8192)
	if c.RecoverWait == 0 {
		c.RecoverWait = 5 * time.Second
	}
	if c.KeepLocks == 0 {
		c.KeepLocks = time.Minute
	}
	if c.Turn == 0 {
		c.Turn = 2 * time.Second
	}
	return c
}

// Deps are the dependencies of a Namespace.
type Deps struct {
	Log Log
	// Anywhere proposes at whichever node leads. It is nil if the hub has one node.
	Anywhere Log
	// Source opens a bucket to import from, and Hasher is the namespace's. If both are nil, nothing can be imported.
	Source func(bucket string) (storage.Source, error)
	Hasher *chunk.Hasher
	// Cache, if set, keeps chunks of imported files, and deltas.
	Cache pack.BlobCache
	// Applied, if set, is called with each command of a session, and each removal of a snapshot, once it has been applied
	// and before it is answered.
	Applied func(*namespace.Command, *namespace.Result)
	// Applying, if set, is called with each command of a session and the state before it, when no other session can change
	// the names that it touches. Unless it returns nil, its result is called like Applied.
	Applying func(kv.View, *namespace.Command) func(*namespace.Result)
	// Space, if set, says how much room the node's disk has.
	Space func() Space
	// ClusterVersion returns the cluster's version. If it is nil, that is the newest.
	ClusterVersion func() uint32
	// Starts, if set, keeps the start lists over a restart.
	Starts StartStore

	State State
	Packs Packs
	Boot  func() fabric.Instant // CLOCK_BOOTTIME
	Wall  func() time.Time      // for time stamps only
	Rand  io.Reader             // for session IDs and secrets; use crypto/rand
	Slog  *slog.Logger
}

// Namespace serves one namespace while this node leads its Raft group.
//
// Its sessions, rights and waiters belong to one term, and there is no session while term is 0. takeOver loads the sessions and
// their W from the log. stepDown fails all waiters, and forgets the sessions and their rights.
type Namespace struct {
	cfg             Config
	deps            Deps
	barrierRequests chan barrierRequest      // unbuffered, so a request that arrives during a round waits for the next
	changes         chan struct{}            // semaphore for commands in progress
	ownSession      chan struct{}            // semaphore for the hub's own session; capacity 1
	imports         chan struct{}            // wakes the importer; capacity 1
	outdated        chan storage.ObjectID    // imported objects that have changed at their source, for the refresher
	lostImports     atomic.Pointer[[]string] // the surveyor's latest result; see LostImports
	sourceReads     recentReads              // decides which imported chunks are cached
	sourceGets      hedge.Hedger             // repeats slow GETs of imported objects
	deltas          keptDeltas
	scans           fileScans
	uploads         uploads
	replacements    replacements
	starts          startLists
	surveys         *surveys.Service
	opening         sync.Map // nodes for which a session is being started

	mu sync.Mutex // guards the fields below
	// term is the term that this node leads and has loaded into the table, or 0. leaderCtx ends with it.
	term      fabric.Term
	leaderCtx context.Context
	ready     chan struct{} // closed while term is not 0
	table     *rights.Table
	effects   []rights.Effect               // an empty buffer that stepLocked reuses
	sessions  map[fabric.SessionID]*Session // those that have not ended
	byNode    map[string]*Session           // the newest of each node
	lastID    uint64                        // of the newest want or change
	waits     map[uint64]*wait              // by the ID of a want or change that the table has yet to answer
	lease     rights.LeaseEffect            // produced by the last step of the table
	pending   pendingEffects
	absent    absentClients
	wake      chan struct{} // wakes runEffects; capacity 1
	// creations are the commands in progress that may create an inode with W, oldest first. The table knows the W
	// rights of all inodes up to the lowest of their bases.
	creations    []*creation
	highest      fabric.Ino // the highest inode in the results of this term's commands; a new creation's base is at most that
	snapshotDirs snapshotDirs
	lateSnapshot lateSnapshot
	lockQueues   map[fabric.Ino][]*lockWait // lock waiters, in order of arrival
	lockReturned chan struct{}              // closed when a cached lock comes back; may be nil
	keptLocks    map[fabric.Ino][]keptLock  // reserved for the next process of a node
	counts       Counts
	ended        endedSessions
	unanswering  refusalRuns        // of renewals, for an overdue recall
	overQuota    refusalRuns        // of changes
	neighbours   *rights.Neighbours // where each user writes at each node
	sites        siteFinder         // has its own lock
	pollNews     chan struct{}      // see wakePollersLocked; may be nil
}

// pendingEffects holds the table's effects that need I/O, which cannot be done under Namespace.mu.
type pendingEffects struct {
	pushes   []rights.PushEffect // sendPushes takes these, and runEffects the others
	drops    []rights.DropWEffect
	forget   []rights.ForgetEffect
	expire   []rights.Expire
	expiring map[fabric.SessionID]bool // requested and not yet applied
}

// New returns a Namespace, which does nothing until Run.
func New(cfg Config, deps Deps) *Namespace {
	cfg = cfg.WithDefaults()
	n := &Namespace{
		cfg: cfg, deps: deps,
		barrierRequests: make(chan barrierRequest),
		changes:         make(chan struct{}, cfg.MaxChanges),
		ownSession:      make(chan struct{}, 1),
		imports:         make(chan struct{}, 1),
		outdated:        make(chan storage.ObjectID, maxOutdated),
		ready:           make(chan struct{}),
		wake:            make(chan struct{}, 1),
		table:           rights.NewTable(cfg.Rights),
		starts:          startLists{calls: make(chan struct{}, maxStartCalls)},
	}
	n.surveys = surveys.New(n.view, deps.Boot)
	n.resetLocked()
	return n
}

func (n *Namespace) resetLocked() {
	n.sessions = map[fabric.SessionID]*Session{}
	n.byNode = map[string]*Session{}
	n.neighbours = rights.NewNeighbours(0, 0, nil)
	n.waits = map[uint64]*wait{}
	n.pending = pendingEffects{expiring: map[fabric.SessionID]bool{}}
	n.creations = nil
	n.highest = 0
	n.snapshotDirs.known = nil
	n.lateSnapshot = lateSnapshot{}
	n.unanswering = refusalRuns{}
	n.overQuota = refusalRuns{}
	n.lockQueues = map[fabric.Ino][]*lockWait{}
	n.keptLocks = map[fabric.Ino][]keptLock{}
}

// Run serves until ctx ends. While it is not running, requests wait or return Unavailable.
func (n *Namespace) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	wg.Go(func() { n.runBarriers(ctx) })
	wg.Go(func() { n.runUpkeep(ctx) })
	if n.deps.Starts != nil {
		n.loadStarts()
		wg.Go(func() { n.runStartSaver(ctx) })
	}
	defer wg.Wait()
	for ctx.Err() == nil {
		term, ours, changed := n.deps.Log.Leading()
		if ours {
			n.serve(ctx, term, changed)
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// serve leads for one term.
func (n *Namespace) serve(ctx context.Context, term fabric.Term, changed <-chan struct{}) {
	leaderCtx, end := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer end()
	wg.Go(func() {
		select {
		case <-changed:
		case <-leaderCtx.Done():
		}
		end()
	})
	for {
		leads := n.takeOver(leaderCtx, term)
		if leads {
			break
		}
		if !retry.Sleep(leaderCtx, n.cfg.Tick) {
			return
		}
	}
	defer n.stepDown()
	wg.Go(func() { n.runEffects(leaderCtx) })
	if n.deps.Source != nil {
		wg.Go(func() { n.importer(leaderCtx) })
		wg.Go(func() { n.refresher(leaderCtx) })
		wg.Go(func() { n.surveyor(leaderCtx) })
	}
	tick := time.NewTicker(n.cfg.Tick)
	defer tick.Stop()
	for {
		select {
		case <-leaderCtx.Done():
			return
		case <-tick.C:
			n.tick()
			n.wakeEffects()
		}
	}
}

func (n *Namespace) tick() {
	stalled := n.uploads.stalled(n.deps.Boot())
	n.mu.Lock()
	defer n.mu.Unlock()
	n.stepLocked(rights.Ticked{Stalled: stalled})
	n.neighbours.Prune(n.deps.Boot())
	n.wakePollersLocked()
}

// takeOver commits an entry of this term and then loads the table from the state. It reports whether it succeeded.
func (n *Namespace) takeOver(leaderCtx context.Context, term fabric.Term) bool {
	if err := n.barrier(leaderCtx, namespace.AddInterest{}); err != nil {
		return false
	}
	if t, ours, _ := n.deps.Log.Leading(); t != term || !ours {
		return false
	}
	led := n.readTermState(term)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.resetLocked()
	n.term = term
	n.leaderCtx = leaderCtx
	n.stepLocked(led.event)
	n.neighbours = rights.NewNeighbours(n.deps.Boot(), term, led.writingNodes())
	for _, s := range led.sessions {
		n.sessions[s.ID] = n.newSessionLocked(s)
	}
	close(n.ready)
	n.deps.Slog.Info("leading", "term", term, "sessions", len(led.sessions), "w", len(led.event.W))
	return true
}

// stepDown ends the term and fails all waiters. What they asked for may still take effect.
func (n *Namespace) stepDown() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.deps.Slog.Info("no longer leading", "term", n.term)
	n.term = 0
	n.ready = make(chan struct{})
	for _, w := range n.waits {
		w.fail(fabric.Unavailable)
	}
	for _, s := range n.sessions {
		s.suspendLocked()
	}
	for _, c := range n.creations {
		close(c.done)
	}
	n.stepLocked(rights.Deposed{})
	n.resetLocked()
}

// Leads reports whether this node serves the namespace now.
func (n *Namespace) Leads() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.term != 0
}

// Counts are counters that only grow, also across terms.
type Counts struct {
	Applied  uint64 // commands
	Raced    uint64 // attempts that started over with new intents
	Granted  uint64 // replies with a right
	Refused  uint64 // replies without one
	Recalls  uint64 // sent, repetitions included
	Expired  uint64 // sessions
	Barriers uint64 // rounds, each of which serves all waiters
}

// Status is a snapshot for operators and metrics.
type Status struct {
	Rights   rights.Stats
	Counts   Counts
	Sessions []SessionStatus
	Creating int // commands in progress that may create files with W
	// ExpiredNodes have let their lease run out within the last hour, and have not come back.
	ExpiredNodes []string
	// DuplicateNodes run on two machines, of which one was refused lately.
	DuplicateNodes []string
	// Unanswering has the nodes that reach the hub but do not answer its recalls, and for how long that has gone on.
	Unanswering map[string]time.Duration
	// OverQuota is the same for the nodes whose changes a quota refuses.
	OverQuota map[string]time.Duration
	// SnapshotDelay is how long a scheduled snapshot has been due, and SnapshotProblem says why.
	SnapshotDelay   time.Duration
	SnapshotProblem string
}

// SessionStatus is one session of a Status.
type SessionStatus struct {
	ID       fabric.SessionID
	Node     string
	Epoch    uint64
	ReadOnly bool
	Messages int // queued for its event stream
	// StalledLocks is how many owners wait for its locks while it is silent.
	StalledLocks int
	// AwaitedRecalls is how many of its unanswered recalls hold up others, and LongestRecall is the age of the oldest.
	AwaitedRecalls int
	LongestRecall  time.Duration
}

// Status returns the current state.
func (n *Namespace) Status() Status {
	n.mu.Lock()
	defer n.mu.Unlock()
	st := Status{Rights: n.table.Stats(), Counts: n.counts, Creating: len(n.creations), ExpiredNodes: n.expiredNodesLocked()}
	st.DuplicateNodes = n.duplicatesLocked()
	st.Unanswering = n.unanswering.lengths(n.deps.Boot())
	st.OverQuota = n.overQuota.lengths(n.deps.Boot())
	if late := n.lateSnapshot; late.why != nil && n.term != 0 {
		st.SnapshotDelay = n.deps.Boot().Sub(late.since)
		st.SnapshotProblem = late.why.Error()
	}
	stalled := n.stalledLocksLocked()
	recalls := map[fabric.SessionID]int{}
	longest := map[fabric.SessionID]time.Duration{}
	for id, sent := range n.table.AwaitedRecalls() {
		recalls[id]++
		longest[id] = max(longest[id], n.deps.Boot().Sub(sent))
	}
	for _, s := range n.sessions {
		st.Sessions = append(st.Sessions, SessionStatus{
			ID: s.id, Node: s.node, Epoch: s.epoch, ReadOnly: s.readOnly, Messages: len(s.messages),
			StalledLocks: stalled[s.id], AwaitedRecalls: recalls[s.id], LongestRecall: longest[s.id],
		})
	}
	sortStatus(st.Sessions)
	return st
}
