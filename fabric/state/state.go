// Package state keeps a group's state machine on Pebble and applies what is committed. It knows
// nothing of what commands mean: an apply function does (fabric/namespace, fabric/system). It
// satisfies consensus.Machine.
//
// # Durability
//
// The commands of one or more calls are one batch, and the applied index is in it. There is no write-ahead
// log: the Raft log is it. What is not flushed is lost with the process and applied again from
// the log, which is why Checkpoint flushes, and the log is truncated only after one.
//
// # Concurrency
//
// One goroutine at a time applies, makes checkpoints and restores them; any number read through views, each a
// consistent snapshot of Pebble and of the recent writes that it does not have yet. A database that
// Restore has replaced lives until its last view ends.
package state

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/zeebo/blake3"

	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/storage/disk"
)

// Config of a Machine. WithDefaults fills zero fields.
type Config struct {
	// Cache is the size of the block cache in bytes. Default 64 MiB: a hub has a few groups.
	Cache int64
	// MemTable is how much is gathered in memory before it is written, in bytes. Default 32 MiB.
	MemTable uint64
	// Recent is how many bytes of writes are gathered before Pebble gets them. Default 2 MiB: some thousand
	// creations, and a few milliseconds for the call that hands them over.
	Recent int
	// Apply carries out one command and gives its result.
	Apply func(v kv.View, index uint64, cmd []byte) []byte
	// Fatal is called when the state cannot be written, as on a full disk (A28); it must not return.
	// Default: panic.
	Fatal func(error)
}

// WithDefaults returns c with its zero fields filled.
func (c Config) WithDefaults() Config {
	if c.Cache == 0 {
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

// The user's keys are behind one byte, so that the machine's own cannot meet them.
var (
	prefix     = byte('k')
	appliedKey = []byte("applied")
)

// Machine is one group's state.
type Machine struct {
	cfg Config
	dir disk.Dir

	// writing is held to change the state, and taken before mu. Who has it may read store and applied.
	writing sync.Mutex

	mu      sync.RWMutex // guards all below
	store   *store
	applied uint64
	reading map[string]int // checkpoints that are being exported, by how many
	doomed  map[string]bool
}

// Open opens the state in dir, or makes it.
func Open(cfg Config, dir disk.Dir) (*Machine, error) {
	m := &Machine{cfg: cfg.WithDefaults(), dir: dir, reading: map[string]int{}, doomed: map[string]bool{}}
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
	cache := newCache(m.cfg.Cache, m.cfg.MemTable)
	defer cache.Unref()
	o := &pebble.Options{
		FS: vfs, Cache: cache, MemTableSize: m.cfg.MemTable, DisableWAL: true,
		FormatMajorVersion: pebble.FormatValueSeparation, Logger: quiet{m.cfg.Fatal},
		CompactionConcurrencyRange: func() (int, int) { return 1, 2 },
	}
	// Pebble would try again for ever, while Apply waits.
	o.EventListener = &pebble.EventListener{BackgroundError: func(err error) { m.cfg.Fatal(fmt.Errorf("state: cannot be written: %w", err)) }}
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

// newCache makes a cache with room for so many bytes of blocks. Pebble takes the size of its memtables,
// of which it keeps two, off the cache.
func newCache(blocks int64, memTable uint64) *pebble.Cache {
	return pebble.NewCache(blocks + 2*int64(memTable))
}

// quiet drops Pebble's chatter; what fails comes back as an error.
type quiet struct{ fatal func(error) }

func (quiet) Infof(string, ...any)  {}
func (quiet) Errorf(string, ...any) {}

// Fatalf is called when Pebble cannot go on: neither can we (A28).
func (q quiet) Fatalf(format string, args ...any) { q.fatal(fmt.Errorf("state: "+format, args...)) }

// Applied is the index of the last command applied.
func (m *Machine) Applied() uint64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.applied
}

// Apply carries out committed commands as one batch. Commands of indexes that were applied before
// the call are skipped, with a nil result; several commands may share an index. A failure to
// write ends the process: the log says it happened, and the state could not.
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
	m.mu.Lock()
	defer m.mu.Unlock()
	m.applied = last
	return out
}

// Hash digests the whole state: equal on all replicas at equal index (I8). It reads everything.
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
