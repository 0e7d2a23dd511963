package cache

import (
	"container/list"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/cache/evict"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/transfer"
	"github.com/spokefs/spokefs/storage/transfer/bottleneck"
	"github.com/spokefs/spokefs/storage/transfer/delta"
)

// Config configures a Pool and its stores. WithDefaults fills zero fields.
type Config struct {
	// Capacity bounds the bytes on disk. Default 10 GiB. Unless a disk is Dedicated, the cache takes at
	// most three quarters of its room (its free space plus what the cache already takes).
	Capacity int64
	// Segment is the size at which a segment file is full, at most 256 MiB. The default is a sixteenth
	// of Capacity, between 1 and 64 MiB, and up to 256 MiB for caches above 256 GiB.
	Segment int64
	// Flights bounds a store's concurrent fetches for waiting readers, and separately its other
	// fetches. Default 512, which is a namespace's largest window in requests of 4 MiB; to peers at most 64.
	Flights int
	// WarmQueue bounds the blobs waiting to be warmed; more are not taken. Default 16384.
	WarmQueue int
	// Batch is the most blobs that one fetch asks for. Default 256.
	Batch int
	// MinFree is the free space that the cache leaves on each disk. Zero means 5 % of the disk, but
	// at most 1 GiB.
	MinFree int64
	// MinFreePercent raises MinFree to that share of each disk.
	MinFreePercent int
	// OpenFiles bounds the files kept open. Default 512.
	OpenFiles int
	// Splice allows Store.Extents. The cache then punches no holes, which would put zeros into pages that a socket has
	// yet to send. Evicted records may take a quarter of Capacity until their segments are compacted.
	Splice bool
	// Memory bounds the bytes of fetched chunks that wait in memory, because they will probably be read only once or the
	// disks are slow. With 0, all go to the disks.
	Memory int64
	// IndexMemory, if not 0, bounds the bytes of the index, and so the number of blobs.
	IndexMemory int64
}

// blobLimit returns how many blobs the cache may hold.
func (c Config) blobLimit() int {
	if c.IndexMemory == 0 {
		return maxBlobs
	}
	return int(min(c.IndexMemory/indexBytesPerBlob, maxBlobs))
}

// WithDefaults returns c with its zero fields filled.
func (c Config) WithDefaults() Config {
	if c.Capacity == 0 {
		c.Capacity = 10 << 30
	}
	if c.Segment == 0 {
		c.Segment = max(min(64<<20, c.Capacity/16), 1<<20, min(c.Capacity/4096, maxSegment))
	}
	if c.Flights == 0 {
		c.Flights = 512
	}
	if c.WarmQueue == 0 {
		c.WarmQueue = 16384
	}
	if c.Batch == 0 {
		c.Batch = 256
	}
	if c.OpenFiles == 0 {
		c.OpenFiles = 512
	}
	return c
}

// Deps are the dependencies of a Store.
type Deps struct {
	Disk disk.Dir
	// Blobs is where missing blobs come from. SetBlobs changes it.
	Blobs transfer.Blobs
	// Verify checks a blob against its name and returns its raw bytes, in dst if they fit.
	Verify func(b storage.Blob, dst []byte) ([]byte, error)
	Slog   *slog.Logger
	// CountShared turns Stats.Shared on, which takes 4 MiB.
	CountShared bool
	// Site, if not nil, has other nodes that fetch their share of the blobs.
	Site Site
	// AppendTag is as in chunk.Hasher. Serve needs it.
	AppendTag func(dst []byte, b storage.Blob) []byte
	// CPUFull, if not nil, reports whether the machine has no CPU time to spare, for Store.Spent.
	CPUFull func() bool
}

// Stats counts what a Store did since it was opened, and describes what the cache holds.
type Stats struct {
	Hits, Misses, Late            int64 // reads: cached, fetched, joined a fetch in flight
	HitBytes, FetchedRaw, Fetched int64 // bytes read from disk; fetched, uncompressed and as shipped
	Corrupt, Evicted, Unwritten   int64 // blobs
	Bytes, Limit                  int64 // on disk: this namespace's bytes, and the node's limit or what its tenant can have of that now
	Warmed, WarmedUsed            int64 // blobs fetched before they were asked for; those that were read

	// Tenant is guaranteed this many bytes. Both are zero in a pool without tenants.
	Tenant     string
	Guaranteed int64

	// Like Limit, these cover all namespaces of the node, or of the tenant.
	Kept   int64 // bytes of blobs with a score
	Pinned int64 // bytes of pinned blobs
	Reused int64 // bytes of unprotected blobs that were recently read more than once
	Needed int64 // bytes beyond which new blobs displace some that are pinned, have a score, or were fetched ahead and are unread

	FromPeers, ToPeers int64 // bytes exchanged with other nodes of the site; FetchedRaw and Fetched leave them out

	Memory, MemoryLimit int64 // bytes in the node's memory tier, and Config.Memory

	Rewritten int64 // bytes moved by compaction
	Shared    int64 // bytes read from blobs that were cached because they also lie at another place; an estimate
}

// Store is the chunk cache of one namespace at one node.
type Store struct {
	cfg      Config
	deps     Deps
	pool     *Pool
	space    *space
	ownsPool bool
	sharing  *sharing // may be nil
	spent    bottleneck.Account

	// Guarded by pool.mu.
	blobs       transfer.Blobs
	baseOf      func(storage.Ref) delta.Base // may be nil
	flights     map[storage.Ref]*flight
	inMemory    map[storage.Ref]*memoryBlob
	spills      list.List     // of the blobs in memory that are to be written, oldest first
	spilling    bool          // a goroutine is writing those
	cycle       cycleDetector // of the share that this node owns
	closed      bool
	hurryLogged time.Time // when limitWait last logged

	hits, misses, late, hitBytes, fetchedRaw, fetched, unwritten, warmed, warmedUsed, fromPeers, toPeers atomic.Int64

	warm      chan warming
	hubSlots  slots
	peerSlots slots
	ctx       context.Context
	cancel    context.CancelFunc
	done      sync.WaitGroup
}

// Open opens or creates a cache of its own in one directory. To share a limit between namespaces, or to
// use several disks, use OpenPool.
func Open(cfg Config, deps Deps) (*Store, error) {
	p := newPool(cfg, []Disk{{Dir: deps.Disk}}, deps.Slog)
	sp, v := p.space(""), p.volumes[0]
	err := p.load([]*shelf{p.addShelf(sp, v, deps.Disk)})
	if err == nil {
		err = p.Stats().Disks[0].Err
	}
	if err != nil {
		p.Close()
		return nil, fmt.Errorf("cache: %w", err)
	}
	s := newStore(p, sp, deps)
	s.ownsPool = true
	return s, nil
}

func newStore(p *Pool, sp *space, deps Deps) *Store {
	cfg := p.cfg.WithDefaults()
	if deps.Slog == nil {
		deps.Slog = p.slog
	}
	s := &Store{
		cfg: cfg, deps: deps, pool: p, space: sp, blobs: deps.Blobs, flights: map[storage.Ref]*flight{},
		inMemory:  map[storage.Ref]*memoryBlob{},
		warm:      make(chan warming, cfg.WarmQueue),
		hubSlots:  newSlots(cfg.Flights),
		peerSlots: newSlots(min(cfg.Flights, maxPeerRequests)),
	}
	s.spent.CPUFull = deps.CPUFull
	if deps.CountShared {
		s.sharing = &sharing{}
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.done.Go(s.warmer)
	return s
}

// SetBlobs changes where missing blobs come from, after a new session with the hub has begun.
func (s *Store) SetBlobs(b transfer.Blobs) {
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	s.blobs = b
}

func (s *Store) findLocked(ref storage.Ref) (evict.ID, bool) {
	return s.pool.index.Find(s.space.key(&ref))
}

// Has reports whether a blob is cached.
func (s *Store) Has(ref storage.Ref) bool {
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	return s.hasLocked(ref)
}

func (s *Store) hasLocked(ref storage.Ref) bool {
	_, ok := s.findLocked(ref)
	return ok || s.inMemory[ref] != nil
}

// ReadAt copies bytes of a blob from offset off into p: len(p), or fewer at the blob's end. It fetches
// the blob if it is not cached. Errors are those of transfer.Blobs.
func (s *Store) ReadAt(ctx context.Context, ref storage.Ref, p []byte, off int64) (int, error) {
	return s.readAt(ctx, ref, 0, p, off, func() {})
}

// readAt calls missed before it waits for a fetch.
func (s *Store) readAt(ctx context.Context, ref storage.Ref, run Run, p []byte, off int64, missed func()) (int, error) {
	if off < 0 || off >= int64(ref.Len) {
		return 0, nil
	}
	p = p[:min(int64(len(p)), int64(ref.Len)-off)]
	var f *flight
	// The blob may land between the read and the join. If the second read fails too, the cached copy
	// cannot be read at the moment, and the blob is fetched regardless.
	for again := false; f == nil; again = true {
		if _, ok := s.read(ref, p, off, true); ok {
			s.hits.Add(1)
			s.hitBytes.Add(int64(len(p)))
			return len(p), nil
		}
		f = s.join(ctx, ref, run, again)
	}
	missed()
	defer s.limitWait(ctx, nil, f)()
	if err := s.readFlight(ctx, f, p, off); err != nil {
		return 0, err
	}
	return len(p), nil
}

// useLocked tells the policy that n bytes of a blob were read.
func (s *Store) useLocked(id evict.ID, n int) {
	b := s.pool.index.Blob(id)
	s.cycle.read(b.Key, n)
	if b.State.Unread() {
		s.warmedUsed.Add(1)
	}
	s.pool.index.Set(id, s.space.share.policy.Read(b, int64(n)))
}

// ReadCached fills p with a whole blob and reports whether the blob was cached. It fetches nothing.
func (s *Store) ReadCached(ref storage.Ref, p []byte) bool {
	if len(p) != int(ref.Len) {
		return false
	}
	_, ok := s.read(ref, p, 0, true)
	if ok {
		s.hits.Add(1)
		s.hitBytes.Add(int64(len(p)))
	}
	return ok
}

// Peek returns the bytes of a blob that is cached and intact, or nil. It fetches nothing and does not
// count as a use of the blob.
func (s *Store) Peek(ref storage.Ref) ([]byte, storage.Kind) {
	if !s.Has(ref) {
		return nil, 0
	}
	raw := make([]byte, ref.Len)
	kind, ok := s.read(ref, raw, 0, false)
	if !ok {
		return nil, 0
	}
	return raw, kind
}

// Add stores a blob whose bytes are known to be right, such as one just uploaded.
func (s *Store) Add(ref storage.Ref, kind storage.Kind, raw []byte) {
	s.put(putOptions{}, rawBlob(ref, kind, raw))
}

// AddAll is Add for blobs in their Raw form. It is cheaper, and keeps them together on the disk. In a site of several nodes
// they count as written there; see FillSpare.
func (s *Store) AddAll(blobs []storage.Blob) { s.addAll(blobs, putOptions{}) }

// AddAllUncopied is AddAll, but writes from the caller's memory. If it returns false, a stalled disk may still read that
// memory, so the caller must never change or reuse it.
func (s *Store) AddAllUncopied(blobs []storage.Blob) (released bool) {
	return s.addAll(blobs, putOptions{stable: true})
}

func (s *Store) addAll(blobs []storage.Blob, opt putOptions) (ok bool) {
	p, inSite := s.pool, s.HasPeers()
	failed := p.put(s.space, blobs, opt, func(ref storage.Ref, id evict.ID) {
		if inSite {
			p.markWrittenLocked(id)
		}
		s.retainLikeFlightLocked(ref, id)
	})
	s.unwritten.Add(int64(failed))
	return failed == 0
}

func rawBlob(ref storage.Ref, kind storage.Kind, raw []byte) storage.Blob {
	return storage.Blob{Ref: ref, Kind: kind, Form: storage.Raw, Data: raw}
}

// Take verifies and stores a blob that came with something else, such as a lookup. If the blob is in
// flight, those who wait for it get it now.
func (s *Store) Take(b storage.Blob) error { return s.take(b, storage.Demand) }

func (s *Store) take(b storage.Blob, class storage.Class) error {
	if s.Has(b.Ref) {
		return nil
	}
	raw, err := s.deps.Verify(b, nil)
	if err != nil {
		return err
	}
	s.countFetched(b, class, false)
	s.put(putOptions{ahead: isAhead(class)}, rawBlob(b.Ref, b.Kind, raw))
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	if f := s.flights[b.Ref]; f != nil {
		s.finishLocked(f, slices.Clone(raw), nil)
	}
	return nil
}

func isAhead(class storage.Class) bool {
	return class == storage.Prefetch || class == storage.ReadAhead
}

// countFetched counts a verified blob that is about to be stored.
func (s *Store) countFetched(b storage.Blob, class storage.Class, fromPeer bool) {
	s.sharing.forget(&b.Ref)
	if fromPeer {
		s.fromPeers.Add(int64(b.Ref.Len))
	} else {
		s.fetchedRaw.Add(int64(b.Ref.Len))
		s.fetched.Add(int64(len(b.Data)))
	}
	if isAhead(class) {
		s.warmed.Add(1)
	}
}

// put stores blobs in their Raw form, and applies what Keep or Release asked for while they were in flight. A full or
// failing disk loses the blobs and nothing else.
func (s *Store) put(opt putOptions, blobs ...storage.Blob) (ok bool) {
	failed := s.pool.put(s.space, blobs, opt, s.retainLikeFlightLocked)
	s.unwritten.Add(int64(failed))
	return failed == 0
}

// retainLikeFlightLocked gives a new blob the score or the release that it got while it was in flight.
func (s *Store) retainLikeFlightLocked(ref storage.Ref, id evict.ID) {
	s.retainLikeLocked(s.flights[ref], id)
}

func (s *Store) retainLikeLocked(f *flight, id evict.ID) {
	p := s.pool
	switch {
	case f == nil:
	case f.released:
		p.index.Set(id, s.space.share.policy.Release(p.index.Blob(id)))
	default:
		p.index.Set(id, s.space.share.policy.Keep(p.index.Blob(id), f.score))
	}
}

// Yield is Pool.Yield.
func (s *Store) Yield() bool { return s.pool.Yield() }

// Spent returns where the time of all reads and fetches went, and that of the recent ones, as in prefetch.Report.
func (s *Store) Spent() (total, recent map[string]time.Duration) {
	all, last := s.spent.Times()
	return all.Map(), last.Map()
}

// timeFetch begins to gather where a fetch's time goes. end must be called when the fetch has ended.
func (s *Store) timeFetch(bucketWait *bottleneck.BucketWait) (spent *bottleneck.Fetch, end func()) {
	spent, began := bottleneck.Begin(bucketWait), time.Now()
	return spent, func() {
		s.spent.Add(time.Now(), spent.Split(time.Since(began)))
		spent.End()
	}
}

// Stats reads the counters.
func (s *Store) Stats() Stats {
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	sp, totals := s.space, s.space.share.policy.Totals()
	limit, guaranteed := s.pool.limitsLocked(sp.share)
	return Stats{
		Hits: s.hits.Load(), Misses: s.misses.Load(), Late: s.late.Load(),
		HitBytes: s.hitBytes.Load(), FetchedRaw: s.fetchedRaw.Load(), Fetched: s.fetched.Load(),
		Corrupt: sp.corrupt, Evicted: sp.evicted, Unwritten: s.unwritten.Load(),
		Bytes: sp.bytes, Limit: limit, Tenant: sp.share.name, Guaranteed: guaranteed,
		Warmed: s.warmed.Load(), WarmedUsed: s.warmedUsed.Load(),
		Kept: totals.Kept, Pinned: totals.Pinned, Reused: totals.Reused, Needed: sp.share.policy.Needed(),
		Rewritten: sp.rewritten, Shared: s.sharing.total(),
		FromPeers: s.fromPeers.Load(), ToPeers: s.toPeers.Load(), Memory: s.pool.memory.bytes(), MemoryLimit: s.cfg.Memory,
	}
}

// Close ends the fetches in flight, and the store's scores and pins. If the store came from Open, it
// also closes the files.
func (s *Store) Close() error {
	p := s.pool
	p.mu.Lock()
	again := s.closed
	s.closed = true
	p.mu.Unlock()
	s.cancel()
	s.done.Wait()
	p.mu.Lock()
	for _, m := range s.inMemory {
		p.memory.drop(m)
	}
	p.mu.Unlock()
	if !again && s.deps.Site != nil {
		p.saveWanted(s.space)
	}
	if s.ownsPool {
		return p.Close()
	}
	if !again {
		p.mu.Lock()
		defer p.mu.Unlock()
		s.unprotectAllLocked()
		s.space.store = nil
		p.assignSharesLocked()
	}
	return nil
}
