// Package state stores a Raft group's state machine in Pebble and applies committed commands to it. An apply function
// (fabric/namespace, fabric/system) gives the commands their meaning. It implements consensus.Machine.
//
// # Durability
//
// The commands of one or more calls form one batch, which includes the applied index. The Raft log serves as the
// write-ahead log: what is not flushed is lost with the process and applied again. So Checkpoint flushes, and the log
// is truncated only after a checkpoint.
//
// # Concurrency
//
// One goroutine at a time applies commands, makes checkpoints and restores them. Any number read through views, each a
// consistent snapshot of Pebble and the recent writes. A database that Restore has replaced stays open until its last
// view ends.
package state

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"runtime"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/zeebo/blake3"

	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/storage/disk"
)

// Config configures a Machine. WithDefaults fills in the zero fields.
type Config struct {
	// Cache is the size of the block cache in bytes. Default 64 MiB: a hub has a few groups.
	Cache int64
	// Shared, if set, is used instead of a cache of the default size.
	Shared *SharedCache
	// MemTable is the size of Pebble's memtable in bytes. Default 32 MiB.
	MemTable uint64
	// Recent is how many bytes of writes are collected before Pebble gets them. Default 2 MiB, which is a few thousand
	// creates and takes a few milliseconds to commit.
	Recent int
	// Apply executes one command and returns its result.
	Apply func(v kv.View, index uint64, cmd []byte) []byte
	// Fatal is called when the state cannot be written, as on a full disk; it must not return.
	// Default: panic.
	Fatal func(error)
}

// WithDefaults returns c with its zero fields filled.
func (c Config) WithDefaults() Config {
	if c.Cache == 0 && c.Shared == nil {
		c.Cache = 64 << 20
	}
	if c.MemTable == 0 {
		c.MemTable = 32 << 20
	}
	if c.Recent == 0 {
		c.Recent = 2 << 20
	}
	if c.Fatal == nil {
		c.Fatal = func(err error) { panic(err) }
	}
	return c
}

// The user's keys have a one-byte prefix, which separates them from the machine's own.
var (
	prefix     = byte('k')
	appliedKey = []byte("applied")
)

// Machine is one group's state.
type Machine struct {
	cfg Config
	dir disk.Dir

	// writing is held to change the state, and is locked before mu. Its holder may read store and applied.
	writing sync.Mutex

	mu        sync.RWMutex // guards all below
	store     *store
	applied   uint64          // the index of the last applied command
	reading   map[string]int  // exports in progress, by checkpoint
	forgotten map[string]bool // checkpoints to remove when their last export ends
	retired   bool            // see Retire
}

// Open opens or creates the state in dir.
func Open(cfg Config, dir disk.Dir) (*Machine, error) {
	m := &Machine{cfg: cfg.WithDefaults(), dir: dir, reading: map[string]int{}, forgotten: map[string]bool{}}
	newest, err := m.tidy()
	if err != nil {
		return nil, fmt.Errorf("state: %w", err)
	}
	if m.store, m.applied, err = m.open(newest); err != nil {
		return nil, err
	}
	return m, nil
}

// open opens the database of a generation.
func (m *Machine) open(generation int) (*store, uint64, error) {
	failed := func(err error) (*store, uint64, error) { return nil, 0, fmt.Errorf("state: %w", err) }
	name := folderOf(generation)
	sub, err := m.dir.Dir(name)
	if err != nil {
		return failed(err)
	}
	vfs, path := sub.VFS()
	cache := m.cfg.blockCache()
	defer cache.Unref()
	o := &pebble.Options{
		FS: vfs, Cache: cache, MemTableSize: m.cfg.MemTable, DisableWAL: true,
		FormatMajorVersion: pebble.FormatValueSeparation, Logger: quiet{m.cfg.Fatal},
		CompactionConcurrencyRange: func() (int, int) { return 1, 2 },
	}
	// Pebble would retry for ever while Apply waits.
	o.EventListener = &pebble.EventListener{BackgroundError: func(err error) { m.cfg.Fatal(fmt.Errorf("state: write failed: %w", err)) }}
	for i := range o.Levels {
		o.Levels[i].FilterPolicy = bloom.FilterPolicy(10)
		o.Levels[i].Compression = func() *sstable.CompressionProfile { return sstable.FastestCompression }
	}
	db, err := pebble.Open(path, o)
	if err != nil {
		return failed(err)
	}
	s := &store{db: db, generation: generation, hot: hot{}}
	p, closer, err := db.Get(appliedKey)
	if errors.Is(err, pebble.ErrNotFound) {
		s.share(0)
		return s, 0, nil
	}
	if err != nil {
		return failed(errors.Join(err, db.Close()))
	}
	defer closer.Close()
	s.share(binary.BigEndian.Uint64(p))
	return s, s.now.index, nil
}

// SharedCache is a block cache for several Machines. Their memtables count towards its size.
type SharedCache struct{ blocks *pebble.Cache }

// NewSharedCache returns a cache of so many bytes.
func NewSharedCache(size int64) *SharedCache {
	c := &SharedCache{pebble.NewCache(size)}
	runtime.AddCleanup(c, (*pebble.Cache).Unref, c.blocks)
	return c
}

// blockCache returns a cache, which the caller must Unref.
func (c *Config) blockCache() *pebble.Cache {
	if c.Cache != 0 {
		return newCache(c.Cache, c.MemTable)
	}
	c.Shared.blocks.Ref()
	return c.Shared.blocks
}

// newCache returns a cache with room for so many bytes of blocks. Pebble also charges its two memtables to the cache.
func newCache(blocks int64, memTable uint64) *pebble.Cache {
	return pebble.NewCache(blocks + 2*int64(memTable))
}

// quiet discards Pebble's log messages. Failures are returned as errors anyway.
type quiet struct{ fatal func(error) }

func (quiet) Infof(string, ...any)  {}
func (quiet) Errorf(string, ...any) {}

// Fatalf is called when Pebble cannot continue, and then neither can we.
func (q quiet) Fatalf(format string, args ...any) { q.fatal(fmt.Errorf("state: "+format, args...)) }

// Applied returns the index of the last applied command.
func (m *Machine) Applied() uint64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.applied
}

// Apply applies committed commands as one batch. Several may share an index. Those whose index was applied before the
// call are skipped and get a nil result. A write error ends the process, because the state could no longer follow the
// log.
func (m *Machine) Apply(indexes []uint64, cmds [][]byte) [][]byte {
	m.writing.Lock()
	defer m.writing.Unlock()
	b, last := m.begin(), m.applied
	out := make([][]byte, len(cmds))
	for i, c := range cmds {
		if indexes[i] >= b.index {
			out[i], last = m.cfg.Apply(b, indexes[i], c), indexes[i]
		}
	}
	if b.spilled != nil || b.recent.bytes >= m.cfg.Recent {
		m.commit(b, last)
		return out
	}
	// The writes stay in memory for now. Views see them from here on, because they read the recent writes up to m.applied.
	m.mu.Lock()
	defer m.mu.Unlock()
	m.applied = last
	return out
}

// Hash returns a digest of the whole state, which is equal on all replicas at the same index. It reads every record.
func (m *Machine) Hash() [32]byte {
	v, done := m.View()
	defer done()
	h := blake3.New()
	for k, p := range v.Scan(nil, nil) {
		field(h, k)
		field(h, p)
	}
	return [32]byte(h.Sum(nil))
}

func field(h hash.Hash, p []byte) {
	h.Write(binary.BigEndian.AppendUint64(nil, uint64(len(p))))
	h.Write(p)
}

// Close flushes and closes the state.
func (m *Machine) Close() error {
	m.writing.Lock()
	defer m.writing.Unlock()
	m.commitRecent()
	m.store.now.release()
	return errors.Join(m.store.db.Flush(), m.store.db.Close())
}
