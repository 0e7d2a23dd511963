package spoke

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/engine"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
)

// Config of a Spoke. WithDefaults fills zero fields.
type Config struct {
	// Inodes bounds the inodes whose state is kept; beyond, the least used are released. Default
	// 262,144: about 200 MB.
	Inodes int
	// Entries bounds the names and absences that are known, of all directories together. Default 4 × Inodes.
	Entries int
	// Linger is how long a write waits for more before it is flushed, unless it is synced, closed
	// or recalled; a change of names waits a twentieth of it. Default 1 s.
	Linger time.Duration
	// Quantum is the longest that W is kept for writers here while another site waits; far below the lease.
	// Default 1 s; negative: it is given back at once.
	Quantum time.Duration
	// Flushes bounds the files cut at once. Default 8.
	Flushes int
	// UploadBatch is how many stored bytes are cut before they are uploaded. Default 15.5 MiB: the
	// hub makes an object of them.
	UploadBatch int
	// Bundle is how many stored bytes of files that nobody waits for are uploaded together. Default
	// 15.5 MiB: with head and index just below the hub's packs.
	Bundle int
	// Bundles bounds the bundles not yet stored; more files wait. Default 4.
	Bundles int
	// Quiet is how long a bundle waits for another file, and a twentieth of how long it waits in all.
	// Default 500 ms: 10 s in all, so that writers of 1.6 MB/s fill one.
	Quiet time.Duration
	// ReadAhead is the most that is fetched ahead of a sequential reader, in bytes. Default 256 MiB; the window
	// in use follows the link's bandwidth and delay.
	ReadAhead int64
	// Prefetch bounds the bytes that are being fetched before they are asked for. Default 256 MiB.
	Prefetch int64
	// Ahead, if negative, limits prefetch to read-ahead within the file being read. Other values make no difference.
	Ahead int
	// PrefetchMode applies to portals that name no mode. Off applies to all portals.
	PrefetchMode prefetch.Mode
	// Nodes bounds the manifest nodes kept in memory, in bytes. Default 256 × Inodes: a small file has one of that size.
	Nodes int
	// IdleDeltas is how many changes by others a directory that is not used here is kept through, and one more
	// for each Page of it. Default 8: each costs the writer a round trip to this node.
	IdleDeltas int
	// Page is how many entries are asked for at a time. Default 512.
	Page int
	// FullWait is how long a writer waits on a full journal while no flush progresses. Default 10 s (A25).
	FullWait time.Duration
	// Backlog bounds the changes of names that are answered and not at the hub, in bytes: about 70 each. A recall
	// waits for all of them. Default 1 MiB; negative: every change of names goes to the hub at once.
	Backlog int
	// InodeCredit is how many inodes are asked for ahead of their creation in a tree with a quota (A25). Default 1024.
	InodeCredit int
	// Idle is how long W on a directory, a dirty mark or credit for inodes is kept after it was last needed. Default 5 s.
	Idle time.Duration
	// Shared is how long W is not asked for again on a directory that another site wanted. Default 1 min (A24).
	Shared time.Duration
}

// WithDefaults returns c with its zero fields filled.
func (c Config) WithDefaults() Config {
	set := func(p *int, v int) {
		if *p == 0 {
			*p = v
		}
	}
	set(&c.Inodes, 256<<10)
	set(&c.Entries, 4*c.Inodes)
	set(&c.Flushes, 8)
	set(&c.UploadBatch, 31<<19)
	set(&c.Bundle, 31<<19)
	set(&c.Bundles, 4)
	set(&c.Ahead, 64)
	set(&c.Nodes, 256*c.Inodes)
	set(&c.IdleDeltas, 8)
	set(&c.Page, 512)
	set(&c.Backlog, 1<<20)
	set(&c.InodeCredit, 1024)
	c.Idle, c.Shared = cmp.Or(c.Idle, 5*time.Second), cmp.Or(c.Shared, time.Minute)
	if c.Quiet == 0 {
		c.Quiet = 500 * time.Millisecond
	}
	if c.Quantum == 0 {
		c.Quantum = time.Second
	}
	if c.Linger == 0 {
		c.Linger = time.Second
	}
	if c.Prefetch == 0 {
		c.Prefetch = 256 << 20
	}
	if c.ReadAhead == 0 {
		c.ReadAhead = 256 << 20
	}
	if c.FullWait == 0 {
		c.FullWait = 10 * time.Second
	}
	return c
}

// Tickets keeps the ticket of the last session over a restart (A10).
type Tickets interface {
	// Load gives the ticket if the process that saved it is gone for sure, else the zero ticket: whoever
	// comes with it ends what that process may do, at once.
	Load() (namespace.Ticket, error)
	Save(namespace.Ticket) error // durable when it returns
}

// Deps are what a Spoke stands on.
type Deps struct {
	Connector Connector
	Tickets   Tickets
	// History is the namespace's when the journal was last replayed; 0: not known.
	History uint64
	// OpenCache makes the chunk cache once the namespace's digest key is known.
	OpenCache func(h *chunk.Hasher, blobs storage.Blobs) (*cache.Store, error)
	// PrefetchState keeps what the prefetch cache has learned over a restart; nil keeps nothing.
	PrefetchState engine.Store
	Journal       *journal.Journal
	Boot          func() fabric.Instant
	Wall          func() time.Time
	Slog          *slog.Logger
}

// Spoke is one namespace at one node. It serves from New on and until Close.
type Spoke struct {
	cfg    Config
	deps   Deps
	info   namespace.Info
	hasher *chunk.Hasher
	cache  *cache.Store
	// history is the namespace's; another than before says that the hub came out of a backup.
	history atomic.Uint64
	allowed atomic.Pointer[allowed]
	jrn     *journal.Journal

	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	done   sync.WaitGroup

	// mu guards the session, what is held, and all that is known of names and attributes. It is
	// never held across I/O, but for short records of the journal. The order of locks is in file.go.
	mu       sync.Mutex
	sess     *session
	inodes   map[fabric.Ino]*inode
	dirs     map[fabric.Ino]*directory
	clock    uint64 // of use, for what to forget first
	dirty    map[fabric.Ino]*inode
	verifier uint64
	watchers map[fabric.Watcher]*watcher
	watcher  fabric.Watcher
	skew     fabric.Time // hub's wall clock minus ours
	stamp    fabric.Time // the last time given out
	parked   int
	answers  uint64 // to changes of our own
	flights  flights
	credits  credits
	locks    *locks // of the session
	clearing int    // lost sessions of which observers may still hold something

	uncounted int // entries learnt since boundEntries counted them

	backlog      backlog
	marks        map[fabric.Ino]*mark
	delegated    map[fabric.Ino]fabric.Instant // directories under W, and when it was last needed
	inodeCredits map[fabric.Ino]*inodeCredit   // by tree
	requests     recent[request, bool]         // those that came lately
	began        fabric.Instant                // to serve: the hub had all steps of earlier processes by then
	news         chan struct{}                 // closed by announce; nil while nobody awaits

	content  *content.Store
	kick     chan struct{} // wakes the flusher; room for one
	flushing chan struct{}
	inlining chan struct{} // the same for files so small that they are not cut
	batcher  *content.Batcher
	prefetch *engine.Engine
	streams  atomic.Uint32 // the last number given to an open file
	asked    atomic.Int64  // bytes that clients have read
	taken    atomic.Int64  // batches of blobs that the hub has taken or had: flushes progress
}

// New connects to the hub, replays the journal and starts to serve. It waits for the hub until
// ctx ends. Unavailable: that, or the session or the bucket was lost during the replay; the journal has
// all that is left, and the next call goes on with it.
func New(ctx context.Context, cfg Config, deps Deps) (*Spoke, error) {
	s := &Spoke{
		cfg: cfg.WithDefaults(), deps: deps, jrn: deps.Journal,
		inodes: map[fabric.Ino]*inode{}, dirs: map[fabric.Ino]*directory{}, dirty: map[fabric.Ino]*inode{}, flights: newFlights(), locks: newLocks(),
		watchers: map[fabric.Watcher]*watcher{}, kick: make(chan struct{}, 1),
		verifier: uint64(deps.Wall().UnixNano()),
		backlog:  backlog{last: map[fabric.Ino]uint64{}, kick: make(chan struct{}, 1)}, requests: recent[request, bool]{limit: 64 << 10},
		marks: map[fabric.Ino]*mark{}, delegated: map[fabric.Ino]fabric.Instant{}, inlining: make(chan struct{}, 4*publishSlots),
		inodeCredits: map[fabric.Ino]*inodeCredit{},
	}
	s.flushing = make(chan struct{}, s.cfg.Flushes)
	s.ctx, s.cancel = context.WithCancel(context.Background())
	old, err := deps.Tickets.Load()
	if err != nil {
		return nil, fmt.Errorf("spoke: the last session's ticket: %w", err)
	}
	link, sent, err := s.connect(ctx, old)
	if err != nil {
		return nil, err
	}
	s.info = link.Info
	s.Limit(namespace.Limits{}, link.Info.ReadOnly)
	s.history.Store(link.Info.History)
	s.hasher = chunk.New(link.Info.DigestKey)
	if s.cache, err = deps.OpenCache(s.hasher, link.Blobs); err != nil {
		return nil, err
	}
	s.content = content.New(content.Config{Chunking: chunk.Params(s.info.Chunking), UploadBatch: s.cfg.UploadBatch, Nodes: s.cfg.Nodes},
		s.hasher, s.cache, s.jrn)
	s.batcher = content.NewBatcher(s.ctx, content.BatchConfig{Bytes: s.cfg.Bundle, Batches: s.cfg.Bundles, Quiet: s.cfg.Quiet,
		Busy: func() bool { return len(s.flushing) > 0 }, Store: s.store, Go: s.done.Go})
	s.startPrefetch()
	ss := s.start(link, sent)
	s.done.Go(s.flusher)
	s.done.Go(s.reintegrate)
	if err := s.replay(ctx, ss, old.Epoch != 0 && link.Ticket.Session == old.Session); err != nil {
		s.Close(ctx)
		if code := fabric.CodeOf(err); code == fabric.Unknown || code == fabric.Fenced || errors.Is(err, storage.ErrUnavailable) {
			err = &fabric.Error{Op: "start", Code: fabric.Unavailable, Err: err}
		}
		return nil, err
	}
	s.began = deps.Boot()
	return s, nil
}

// Close flushes what is dirty, as long as ctx lasts, ends the session and stops serving.
func (s *Spoke) Close(ctx context.Context) error {
	stop := context.AfterFunc(ctx, s.cancel) // what waits for the hub may hold what a flush waits for
	defer stop()
	err := s.FlushAll(ctx)
	if err == nil {
		err = s.unmarkAll(ctx)
	}
	s.cancel()
	s.mu.Lock()
	sess := s.sess
	s.mu.Unlock()
	if sess != nil && err == nil {
		ctx, cancel := context.WithTimeout(ctx, sess.link.Lease.Length) // by then it ends by itself
		defer cancel()
		if e := sess.link.Hub.Close(ctx); e == nil {
			err = s.deps.Tickets.Save(namespace.Ticket{})
		}
	}
	if sess != nil {
		sess.end()
	}
	s.prefetch.Close()
	s.done.Wait()
	if s.cache != nil {
		s.cache.Close()
	}
	return err
}

// Info is what the namespace is.
func (s *Spoke) Info() namespace.Info {
	info := s.info
	info.History = s.history.Load()
	return info
}

// Cache is the chunk cache, for its counters.
func (s *Spoke) Cache() *cache.Store { return s.cache }

// Asked is the bytes that clients have read.
func (s *Spoke) Asked() int64 { return s.asked.Load() }

// Status is how the spoke is at one moment.
type Status struct {
	State      string // live, jeopardy or lapsed
	Epoch      uint64
	Term       fabric.Term
	Rights     int
	Dirty      int           // files and directories not yet published
	Journal    int64         // bytes not yet published
	Parked     int           // files and changes of names set aside since the start (A27)
	Steps      int           // changes of names not yet published
	SingleCopy int           // inodes of which this journal alone may have what Sync has acknowledged (A26)
	Lapsed     time.Duration // since when, if State says so
}

// Status tells how the spoke is.
func (s *Spoke) Status() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	live, _ := s.jrn.Live()
	st := Status{State: "lapsed", Dirty: len(s.dirty), Journal: live, Parked: s.parked + s.backlog.conflicts, Steps: len(s.backlog.steps)}
	for ino := range s.backlog.last {
		if s.dirty[ino] == nil {
			st.Dirty++
		}
	}
	for ino := range s.marks {
		if s.dirty[ino] != nil || s.backlog.last[ino] != 0 {
			st.SingleCopy++
		}
	}
	if s.sess != nil {
		h := s.sess.held
		st.State, st.Epoch, st.Term, st.Rights = h.State(s.deps.Boot()).String(), h.Epoch(), h.Term(), h.Len()
		st.Lapsed = max(0, s.deps.Boot().Sub(h.Until()))
	}
	return st
}

// now is the hub's wall clock as we guess it, and later than any time given out before (1.8).
func (s *Spoke) now() fabric.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.nowLocked()
}

func (s *Spoke) nowLocked() fabric.Time {
	s.stamp = max(fabric.Time(s.deps.Wall().UnixNano())+s.skew, s.stamp+1)
	return s.stamp
}

// lost says whether an error means that the session is gone.
func lost(err error) bool { return fabric.CodeOf(err) == fabric.Fenced }
