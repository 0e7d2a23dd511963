package pack

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/spokefs/spokefs/fabric/observe"
	"github.com/spokefs/spokefs/internal/hedge"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/transfer"
)

// Owner is the session on whose behalf blobs are stored. Zero stands for the hub.
type Owner [16]byte

// Location is where a blob is; one without a Key is unknown.
type Location struct {
	Key      string
	Size     int64 // of the pack, in bytes
	Kind     storage.Kind
	Form     storage.Form
	Off, Len uint32
	Sum      uint64 // for a manifest node, the bytes of the file that it covers
	Gone     bool   // counts as missing, although it may still be readable
}

// Index is the replicated index of packs in the hub's state. A call that returns storage.ErrUnavailable may be retried
// with the same arguments.
type Index interface {
	// Begin registers a key before its PUT.
	Begin(ctx context.Context, key string) error
	// End indexes a finished pack and pins its blobs for their owners. It skips an entry that references a blob that is
	// neither indexed nor earlier in the pack. It also returns ErrUnavailable if the collector has given the pack up.
	End(ctx context.Context, key string, size int64, entries []Entry) error
	// Locate appends a Location for each ref.
	Locate(ctx context.Context, refs []storage.Ref, dst []Location) ([]Location, error)
}

// Config configures a Store.
type Config struct {
	// Namespace is the prefix of all keys. Required.
	Namespace string
	// Incarnation identifies this process in its keys, so that no two writers share one. Required.
	Incarnation string
	// Target is the size at which a pack is full, in bytes. Default 16 MiB, which needs few requests and is still read
	// with one GET.
	Target int
	// Linger is how long a pack waits for more blobs. Default 4 ms, far less than a PUT takes.
	Linger time.Duration
	// MaxEntries limits the blobs in a pack. Together with MaxChildren it keeps the pack's command below 1 MiB. Default
	// and maximum 4096.
	MaxEntries int
	// MaxChildren limits the children of all manifest nodes in a pack. Default 16,384, which is 576 KiB in the command.
	MaxChildren int
	// Writers is how many packs are written at once. Default 8.
	Writers int
	// Gap is how many unwanted bytes a GET may read between two wanted blobs, or half of what it wants before them if that is
	// more. Default 64 KiB.
	Gap int
	// MaxGet is how many bytes a GET reads at most, if it is for several blobs. Default 6 MiB, which covers a step of a
	// spoke's read-ahead.
	MaxGet int
	// Readers is how many GETs one Fetch has in progress, and how many packs are preloaded at once. Default 8, or
	// Writers if that is more.
	Readers int
	// Whole is how many bytes must be read in order before the Store reads ahead in a pack. Default 1 MiB.
	Whole int
	// Cache is how many bytes of recent packs are kept; a quarter more is for their nodes. Their buffers may
	// be about twice as large. Default 64 MiB.
	Cache int
	// Ahead is how many bytes of packs that were read ahead are held until their readers come for them, in addition to
	// Cache. A stream needs up to two packs. Default twice Cache.
	Ahead int
	// Attempts is how often a PUT or a log entry is tried before the pack is given up. Default 6.
	Attempts int
	// Backoff is the pause before the second attempt, and doubles after that. Default 50 ms.
	Backoff time.Duration
	// Preload is how many bytes of packs that are read out of order may be in Deps.Cache before anybody has asked for
	// them. Default 0.
	Preload int64
}

// WithDefaults fills in the zero fields.
func (c Config) WithDefaults() Config {
	set := func(p *int, v int) {
		if *p <= 0 {
			*p = v
		}
	}
	set(&c.Target, 16<<20)
	set(&c.MaxEntries, maxEntries)
	set(&c.MaxChildren, 16<<10)
	set(&c.Writers, 8)
	set(&c.Gap, 64<<10)
	set(&c.MaxGet, 6<<20)
	set(&c.Readers, max(8, c.Writers))
	set(&c.Whole, 1<<20)
	set(&c.Cache, 64<<20)
	set(&c.Ahead, 2*c.Cache)
	set(&c.Attempts, 6)
	if c.Linger <= 0 {
		c.Linger = 4 * time.Millisecond
	}
	if c.Backoff <= 0 {
		c.Backoff = 50 * time.Millisecond
	}
	return c
}

// Deps are the dependencies of a Store.
type Deps struct {
	Bucket storage.Bucket
	Index  Index
	Hasher *chunk.Hasher
	Wall   func() time.Time // for keys, and to forget preloaded packs
	Rand   io.Reader        // for keys only
	Cache  BlobCache        // optional
	// Memory, if set, is shared with other Stores, and replaces Config.Cache and Config.Ahead.
	Memory *Memory
}

// BlobCache keeps blobs on the hub node's own disk, so that the bucket is asked for them at most twice. It
// must return exactly the bytes that it was given, or nothing. *cache.Store implements it.
type BlobCache interface {
	Has(ref storage.Ref) bool
	// ReadCached fills p, which has ref.Len bytes, and reports whether it could.
	ReadCached(ref storage.Ref, p []byte) bool
	Add(ref storage.Ref, kind storage.Kind, data []byte)
}

// Store is the Blobs of one namespace at a hub node.
type Store struct {
	cfg   Config
	deps  Deps
	queue chan *batch   // opened packs, for the writers
	slots chan struct{} // one per pack not finished

	running context.Context // ends with Run
	end     context.CancelFunc

	mu           sync.Mutex // guards the lanes' open packs and what is in them
	small, large *lane

	randMu sync.Mutex // guards deps.Rand, which need not allow overlapping calls

	*shared
	room       packRoom
	gets, puts hedge.Hedger
	reach      reach
	streams    streams
	preloads   preloads
	unfinished unfinished
}

var _ transfer.Blobs = (*Store)(nil)

// New returns a Store; Puts wait until Run runs.
func New(cfg Config, deps Deps) *Store {
	cfg = cfg.WithDefaults()
	memory := deps.Memory
	if memory == nil {
		memory = newMemory(int64(cfg.Cache), int64(cfg.Ahead))
	}
	running, end := context.WithCancel(context.Background())
	return &Store{
		cfg: cfg, deps: deps, shared: &memory.shared, room: packRoom{share: memory.writing, each: memory.writing.Fit(int64(cfg.Target))},
		queue: make(chan *batch, cfg.Writers+1), slots: make(chan struct{}, cfg.Writers+1),
		small: newLane(), large: newLane(), running: running, end: end,
		preloads: preloads{maxLoading: cfg.Readers, packs: map[string]*scatteredPack{}},
	}
}

// Run writes packs until ctx ends. Waiting and later Puts then return ErrUnavailable. Call it only once.
func (s *Store) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	writers := semaphore.NewWeighted(int64(s.cfg.Writers))
	for writers.Acquire(ctx, 1) == nil {
		select {
		case <-ctx.Done():
		case b := <-s.queue:
			wg.Go(func() {
				defer writers.Release(1)
				s.finish(ctx, b)
			})
		}
	}
	wg.Wait()
	s.end()
	s.room.close()
	return nil
}

// finish closes a pack when it is time, and writes it.
func (s *Store) finish(ctx context.Context, b *batch) {
	if b.lane != nil {
		holdsPartial := s.closeInTime(ctx, b)
		if holdsPartial {
			defer func() { <-b.lane.partial }()
		}
	}
	if b.err = s.write(ctx, b); b.err != nil && ctx.Err() != nil {
		b.err = errEnded // whatever error the bucket returned for the cancellation
	}
	close(b.done)
	s.freeSlot()
}

// closeInTime waits until an open pack is full or has its turn, and closes it. If it has taken lane.partial, the caller must
// release that.
func (s *Store) closeInTime(ctx context.Context, b *batch) (holdsPartial bool) {
	linger := time.NewTimer(s.cfg.Linger)
	defer linger.Stop()
	select {
	case <-b.full:
	case <-linger.C:
		// Only one small pack of a lane is written at a time, and the next one grows meanwhile. So a single writer waits
		// for nobody, and many writers share an object however slow they are.
		select {
		case b.lane.partial <- struct{}{}:
			holdsPartial = true
		case <-b.ample:
		case <-b.full:
		case <-ctx.Done():
		}
	case <-ctx.Done():
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if b.lane.open == b {
		b.lane.open = nil
	}
	return holdsPartial
}

// write registers a closed pack, stores it in the bucket and indexes it. The first and the last step are each a command in the log.
func (s *Store) write(ctx context.Context, b *batch) error {
	if cause := b.traced.Load(); cause != nil {
		ctx = observe.Inherit(ctx, *cause)
	}
	if b.Len() == 0 {
		return nil // the Put that opened it added nothing, and will open another
	}
	key, err := s.key(s.cfg.Incarnation)
	if err != nil {
		return err
	}
	body, entries := b.Seal()
	if err := s.try(ctx, func() error { return s.deps.Index.Begin(ctx, key) }); err != nil {
		return fmt.Errorf("pack %s: register: %w", key, err)
	}
	if err := s.try(ctx, func() error { return s.putObject(ctx, key, body) }); err != nil {
		return fmt.Errorf("pack %s: %w", key, ofPut(err))
	}
	if !storage.ReleasesBodies(s.deps.Bucket) {
		b.buf = nil
	}
	size := int64(len(body))
	s.remember(key, body, b.buf)
	if err := s.try(ctx, func() error { return s.deps.Index.End(ctx, key, size, entries) }); err != nil {
		return fmt.Errorf("pack %s: index: %w", key, err)
	}
	return s.findRefused(ctx, b)
}

// ofPut maps the error of a PUT to what uploaders should see. No such error is about their data, so each is an outage: they keep
// the data, and wait.
func ofPut(err error) error {
	if errors.Is(err, storage.ErrNoSpace) || errors.Is(err, storage.ErrUnavailable) {
		return err
	}
	return fmt.Errorf("%w: %v", storage.ErrUnavailable, err)
}

// findRefused sets b.refused to the manifest nodes that the index skipped, because their children were collected after the check.
func (s *Store) findRefused(ctx context.Context, b *batch) error {
	var nodes []storage.Ref
	for i := range b.nodes {
		nodes = append(nodes, b.nodes[i].Ref)
	}
	if len(nodes) == 0 {
		return nil
	}
	found, err := s.deps.Index.Locate(ctx, nodes, nil)
	if err != nil {
		return err
	}
	for i, l := range found {
		if l.Key == "" || l.Gone {
			if b.refused == nil {
				b.refused = map[storage.Ref]bool{}
			}
			b.refused[nodes[i]] = true
		}
	}
	return nil
}
