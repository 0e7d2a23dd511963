// Package state keeps a group's state machine on Pebble and applies what is committed. It knows
// nothing of what commands mean: an apply function does (fabric/namespace, fabric/system). It
// satisfies consensus.Machine.
//
// # Durability
//
// All commands of a call are one batch, and the applied index is in it. There is no write-ahead
// log: the Raft log is it. What is not flushed is lost with the process and applied again from
// the log, which is why Checkpoint flushes, and the log is truncated only after one.
//
// # Concurrency
//
// One goroutine applies, makes checkpoints and restores them; any number read through views, each a
// consistent snapshot. A database that Restore has replaced lives until its last view ends.
package state

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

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

	mu      sync.RWMutex // guards all below
	store   *store
	applied uint64         // written by the applying goroutine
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
		return s, 0, nil
	}
	if err != nil {
		return failed(errors.Join(err, db.Close()))
	}
	defer closer.Close()
	return s, binary.BigEndian.Uint64(p), nil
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
	m.mu.RLock()
	s, before := m.store, m.applied // Restore, which replaces it, is called by our caller
	m.mu.RUnlock()
	v := &view{r: s.db.NewIndexedBatch(), hot: s.hot, pending: make(map[string]record, 8*len(cmds))}
	v.w = v.r.(*pebble.Batch)
	defer v.w.Close()
	out := make([][]byte, len(cmds))
	last := before
	for i, c := range cmds {
		if indexes[i] <= before {
			continue
		}
		out[i] = m.cfg.Apply(v, indexes[i], c)
		last = indexes[i]
		if v.err != nil {
			panic(fmt.Sprintf("state: read at index %d: %v", indexes[i], v.err))
		}
	}
	if last == before {
		return out
	}
	v.wrote(v.w.Set(appliedKey, binary.BigEndian.AppendUint64(nil, last), nil))
	if v.spill(); v.err == nil {
		v.wrote(v.w.Commit(pebble.NoSync))
	}
	if v.err != nil {
		panic(fmt.Sprintf("state: write at index %d: %v", last, v.err))
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.applied = last
	s.outdate()
	return out
}

// View is a consistent view of what is applied now; it must not be written. done frees it.
func (m *Machine) View() (kv.View, func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	from := m.store
	if from.now == nil {
		from.now = &shared{Snapshot: from.db.NewSnapshot()}
		from.now.users.Store(1)
	}
	s := from.now
	s.users.Add(1)
	from.views.Add(1)
	return &view{r: s.Snapshot}, func() {
		s.release()
		from.views.Done()
	}
}

// shared is the one snapshot of all views between two batches: to close one makes Pebble look for a
// compaction.
type shared struct {
	*pebble.Snapshot
	users atomic.Int64 // views, and the store while it is the newest
}

func (s *shared) release() {
	if s.users.Add(-1) == 0 {
		s.Close()
	}
}

// outdate makes the next view take a new snapshot. Machine.mu is held.
func (s *store) outdate() {
	if s.now != nil {
		s.now.release()
		s.now = nil
	}
}

// view is a kv.View on a batch or a snapshot.
type view struct {
	r   pebble.Reader
	w   *pebble.Batch // nil for a snapshot
	err error         // the first failed read sticks
	hot hot           // nil for a snapshot
	buf []byte
	// pending is what was written and is not in w yet. Commands write the same few records again and again, and
	// the last value alone has to be stored.
	pending map[string]record
}

// spill moves what is pending into the batch, in the order of keys: each insertion begins where the last ended.
func (v *view) spill() {
	keys := slices.AppendSeq(make([]string, 0, len(v.pending)), maps.Keys(v.pending))
	slices.Sort(keys)
	for _, k := range keys {
		r, key := v.pending[k], v.key([]byte(k))
		v.hot.written(k, r)
		if r.exists {
			v.wrote(v.w.Set(key, r.value, nil))
		} else {
			v.wrote(v.w.Delete(key, nil))
		}
	}
	clear(v.pending)
}

func (v *view) key(k []byte) []byte {
	v.buf = append(append(v.buf[:0], prefix), k...)
	return v.buf
}

func (v *view) failed(err error) {
	if v.err == nil {
		v.err = err
	}
	if v.w == nil { // a reader of a snapshot has nobody who looks at err
		panic(fmt.Sprintf("state: read: %v", err))
	}
}

// Get implements kv.View.
func (v *view) Get(k []byte) ([]byte, bool) {
	if r, ok := v.pending[string(k)]; ok {
		return slices.Clip(r.value), r.exists
	}
	if r := v.hot[string(k)]; r != nil {
		return slices.Clip(r.value), r.exists
	}
	p, closer, err := v.r.Get(v.key(k))
	if errors.Is(err, pebble.ErrNotFound) {
		v.hot.read(k, nil, false)
		return nil, false
	}
	if err != nil {
		v.failed(err)
		return nil, false
	}
	out := slices.Clone(p)
	closer.Close()
	v.hot.read(k, out, true)
	return out, true
}

// Scan implements kv.View.
func (v *view) Scan(from, to []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func([]byte, []byte) bool) {
		if len(v.pending) > 0 {
			v.spill()
		}
		o := &pebble.IterOptions{LowerBound: append([]byte{prefix}, from...), UpperBound: []byte{prefix + 1}}
		if to != nil {
			o.UpperBound = append([]byte{prefix}, to...)
		}
		it, err := v.r.NewIter(o)
		if err != nil {
			v.failed(err)
			return
		}
		defer func() {
			if err := it.Close(); err != nil {
				v.failed(err)
			}
		}()
		for ok := it.First(); ok; ok = it.Next() {
			if !yield(it.Key()[1:], it.Value()) {
				return
			}
		}
	}
}

// Set implements kv.View.
func (v *view) Set(k, value []byte) { v.pending[string(k)] = record{slices.Clone(value), true} }

// Delete implements kv.View.
func (v *view) Delete(k []byte) { v.pending[string(k)] = record{} }

// DeleteRange implements kv.View.
func (v *view) DeleteRange(from, to []byte) {
	v.spill()
	clear(v.hot)
	end := []byte{prefix + 1}
	if to != nil {
		end = append([]byte{prefix}, to...)
	}
	v.wrote(v.w.DeleteRange(append([]byte{prefix}, from...), end, nil))
}

func (v *view) wrote(err error) {
	if err != nil {
		v.failed(err)
	}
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
	m.mu.Lock()
	defer m.mu.Unlock()
	m.store.outdate()
	return errors.Join(m.store.db.Flush(), m.store.db.Close())
}
