package cache

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"

	"github.com/zeebo/xxh3"

	"github.com/spokefs/spokefs/cache/evict"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
)

// Pool is the cache space of one node, shared by the stores of all its namespaces.
type Pool struct {
	cfg        Config // as given, without defaults
	slog       *slog.Logger
	files      *openFiles
	background sync.WaitGroup
	copyTurn   chan struct{} // held while chunks move into a Copy

	uncachedWrites chan struct{} // one slot for each write past the page cache

	otherMountNotice sync.Once // see Adopt
	fullIndexNotice  sync.Once

	mu         sync.Mutex // guards what follows, and the segments, volumes, spaces and flights
	index      index
	shares     []*share
	tenants    map[string][]Tenant // by source
	claims     []evict.Claim       // a buffer
	volumes    []*volume           // is replaced, and never changed in place
	spaces     []*space
	nextNumber uint64
	nextSeq    uint64
	scrubbed   position
	behind     writeBehind
	memory     memoryTier
	borrowed   recentKeys // chunks that came from peers
	lag        diskLag

	limit       int64 // the configured capacity, or less if the disks have less room
	segmentSize int64
	bytes       int64 // on disk
	garbage     int64 // part of bytes that only compaction can free
	measuredAt  int64 // index.clock when the free space was last measured

	compacting   bool
	writeFailing bool // the last write failed, and that was logged
	closed       bool
}

// space is the part of a pool that belongs to one namespace.
type space struct {
	name    string
	share   *share
	salt    uint64   // keeps the keys of different namespaces apart
	shelves []*shelf // one per working volume
	current *shelf   // receives the next records
	run     int64    // bytes written to current since it was chosen
	writers [maxLanes]int
	pins    map[uint64]uint32
	store   *Store // nil unless one is open

	bytes, evicted, corrupt, rewritten int64
}

func (sp *space) key(ref *storage.Ref) uint64 { return makeKey(hashOf(ref)^sp.salt, ref.Len) }

// shelf is the directory of one space on one volume.
type shelf struct {
	space  *space
	volume *volume
	dir    disk.Dir
	heads  [maxLanes]*segment // are appended to; each may be nil
}

// Disk is a directory in which a Pool keeps files.
type Disk struct {
	Dir disk.Dir
	// Dedicated means that the node keeps nothing else on this file system, so the cache may fill it
	// up to Config.MinFree.
	Dedicated bool
	// Retired means that nothing more is written here, and that what is here moves to the other disks.
	Retired bool
}

func newPool(cfg Config, disks []Disk, log *slog.Logger) *Pool {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	p := &Pool{cfg: cfg, slog: log, files: newOpenFiles(cfg.WithDefaults().OpenFiles), index: newIndex(), nextNumber: 1}
	p.shares, p.tenants = []*share{{index: &p.index}}, map[string][]Tenant{}
	p.memory.limit = cfg.Memory
	p.copyTurn = make(chan struct{}, 1)
	p.uncachedWrites = make(chan struct{}, maxUncachedWrites)
	for _, d := range disks {
		p.volumes = append(p.volumes, &volume{Disk: d, budget: unlimited, noPunch: cfg.Splice})
	}
	return p
}

// OpenPool opens the cache of a node on one or more disks. Each disk holds a directory
// NAMESPACE/cache per namespace, and all of these count towards the limit, whether or not a Store is
// opened for them. A disk that cannot be read is taken out of use. If the cache is over its limit, or
// a disk is short of free space, OpenPool evicts before it returns.
func OpenPool(cfg Config, disks []Disk, log *slog.Logger) (*Pool, error) {
	p := newPool(cfg, disks, log)
	var shelves []*shelf
	for _, v := range p.volumes {
		found, err := p.findShelves(v)
		if outOfResources(err) {
			return nil, fmt.Errorf("cache: %w", err)
		}
		if err != nil {
			p.takeOut(v, err)
		}
		shelves = append(shelves, found...)
	}
	if err := p.load(shelves); err != nil {
		return nil, fmt.Errorf("cache: %w", err)
	}
	return p, nil
}

// shelfName is the name of the cache directory within a namespace's directory.
const shelfName = "cache"

// findShelves opens the cache directories that exist on a volume. It writes nothing.
func (p *Pool) findShelves(v *volume) (shelves []*shelf, err error) {
	err = eachShelf(v.Dir, func(namespace string, dir disk.Dir) error {
		shelves = append(shelves, p.addShelf(p.space(namespace), v, dir))
		return nil
	})
	return shelves, err
}

// eachShelf calls visit for the cache directories on a disk, until it fails.
func eachShelf(top disk.Dir, visit func(namespace string, dir disk.Dir) error) error {
	entries, err := top.List()
	if err != nil {
		return err
	}
	for _, e := range entries {
		if !e.IsDir || e.Name == "lost+found" {
			continue
		}
		dir, err := top.Dir(e.Name)
		if err != nil {
			return err
		}
		if info, err := dir.Stat(shelfName); err != nil || !info.IsDir {
			continue
		}
		dir, err = dir.Dir(shelfName)
		if err != nil {
			return err
		}
		if err := visit(e.Name, dir); err != nil {
			return err
		}
	}
	return nil
}

// space returns the space of a namespace, creating it if needed.
func (p *Pool) space(name string) *space {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, sp := range p.spaces {
		if sp.name == name {
			return sp
		}
	}
	sp := &space{name: name, share: p.shares[0], salt: xxh3.HashString(name), pins: map[uint64]uint32{}}
	p.spaces = append(p.spaces, sp)
	return sp
}

func (p *Pool) addShelf(sp *space, v *volume, dir disk.Dir) *shelf {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, sh := range sp.shelves {
		if sh.volume == v {
			return sh // Open and Check both made it
		}
	}
	sh := &shelf{space: sp, volume: v, dir: dir}
	sp.shelves = append(sp.shelves, sh)
	return sh
}

// Open opens the store of a namespace. deps.Disk is ignored. A namespace has one open Store at a time.
func (p *Pool) Open(namespace string, deps Deps) (*Store, error) {
	sp := p.space(namespace)
	p.mu.Lock()
	var s *Store
	var err error
	switch {
	case p.closed:
		err = errors.New("cache: the pool is closed")
	case sp.store != nil:
		err = fmt.Errorf("cache: namespace %s is already open", namespace)
	default:
		s = newStore(p, sp, deps)
		sp.store = s
		p.assignSharesLocked()
	}
	p.mu.Unlock()
	if err != nil {
		return nil, err
	}
	p.makeShelves(sp)
	return s, nil
}

// makeShelves creates the directories that a space lacks. If that fails for lack of space or
// descriptors, or the disk stalls, Check tries again.
func (p *Pool) makeShelves(sp *space) {
	for _, v := range p.listVolumes() {
		p.mu.Lock()
		missing := v.writable() && sp.store != nil && !slices.ContainsFunc(sp.shelves, func(sh *shelf) bool { return sh.volume == v })
		p.mu.Unlock()
		if !missing {
			continue
		}
		var dir disk.Dir
		err := v.writes.run(func() (err error) {
			dir, err = v.Dir.Dir(sp.name)
			if err == nil {
				dir, err = dir.Dir(shelfName)
			}
			return err
		})
		switch {
		case err == nil:
			p.addShelf(sp, v, dir)
		case isDiskFault(err):
			p.takeOut(v, err)
		}
	}
}

// Check measures the free space of the disks and evicts if one has too little. Writes to the cache do
// this too, but other programs can fill a disk while the cache is idle, so call it every few seconds.
// It also frees memory that has long been unused, and with Config.Splice looks for damage in some records.
func (p *Pool) Check() {
	p.measure()
	p.shrink()
	p.mu.Lock()
	p.memory.expire()
	spaces := slices.Clone(p.spaces)
	p.mu.Unlock()
	for _, sp := range spaces {
		p.makeShelves(sp)
	}
	if p.cfg.Splice {
		p.scrub()
	}
}

// PoolStats describes a pool.
type PoolStats struct {
	Bytes, Limit    int64 // on disk
	Blobs, Segments int
	// Sums of the Stats of the open stores.
	Hits, Misses, Corrupt, Evicted int64
	Disks                          []DiskStats
}

// DiskStats describes one disk of a pool.
type DiskStats struct {
	Path    string
	Bytes   int64
	Retired bool
	Err     error // why the disk is out of use, or nil
	Failed  bool  // it stays out of use until ReplaceDisk
}

// Stats describes the pool.
func (p *Pool) Stats() PoolStats {
	p.mu.Lock()
	defer p.mu.Unlock()
	st := PoolStats{Bytes: p.bytes, Limit: p.limit, Blobs: p.index.live, Segments: len(p.index.segments)}
	for _, v := range p.volumes {
		st.Disks = append(st.Disks, DiskStats{
			Path: v.Dir.Path(), Bytes: v.bytes, Retired: v.Retired, Err: v.problem(), Failed: v.err != nil,
		})
	}
	for _, sp := range p.spaces {
		if s := sp.store; s != nil {
			st.Hits, st.Misses = st.Hits+s.hits.Load(), st.Misses+s.misses.Load()
			st.Corrupt, st.Evicted = st.Corrupt+sp.corrupt, st.Evicted+sp.evicted
		}
	}
	return st
}

// Close closes the pool's stores and files.
func (p *Pool) Close() error {
	p.mu.Lock()
	p.closed = true
	var stores []*Store
	for _, sp := range p.spaces {
		if sp.store != nil {
			stores = append(stores, sp.store)
		}
	}
	p.mu.Unlock()
	for _, s := range stores {
		s.Close()
	}
	p.background.Wait()
	p.files.close()
	return nil
}

// chargeLocked changes a segment's disk usage and the totals that include it.
func (p *Pool) chargeLocked(seg *segment, used, garbage, table int64) {
	before := seg.bytes()
	seg.used += used
	seg.garbage += garbage
	seg.tableLen += table
	delta := seg.bytes() - before
	p.garbage += garbage
	p.bytes += delta
	seg.shelf.volume.bytes += delta
	seg.shelf.space.bytes += delta
}
