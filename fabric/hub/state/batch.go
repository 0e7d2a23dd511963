package state

import (
	"encoding/binary"
	"iter"
	"math"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// batch is the kv.View for the commands of one call of Apply. They write to the store's recent writes until they need
// keys in order. From then on everything goes into a Pebble batch, which views see only once it is committed.
type batch struct {
	reader
	store   *store
	index   uint64 // of the call's first command
	recent  *recent
	spilled *pebble.Batch // nil until something is spilled
	loaded  preloaded     // nil once something is spilled
}

// begin returns the batch for the next commands. The caller holds Machine.writing.
func (m *Machine) begin() *batch {
	s := m.store
	return &batch{reader: reader{s.db}, store: s, index: m.applied + 1, recent: s.now.recent}
}

// Get implements kv.View.
func (b *batch) Get(key []byte) ([]byte, bool) {
	if v := b.recent.records[string(key)]; v != nil {
		return slices.Clip(v.value), v.exists
	}
	if r, ok := b.loaded[string(key)]; ok {
		return slices.Clip(r.value), r.exists
	}
	if r := b.store.hot[string(key)]; r != nil {
		return slices.Clip(r.value), r.exists
	}
	r := b.get(key)
	b.store.hot.read(key, r)
	return slices.Clip(r.value), r.exists
}

// Preload implements kv.View. A Pebble batch allows only one reader, so after a spill this merely fills the block cache.
func (b *batch) Preload(keys [][]byte) {
	keys = slices.DeleteFunc(slices.Clone(keys), func(key []byte) bool { return b.recent.records[string(key)] != nil })
	if loaded := preload(b.store.db, keys); b.spilled == nil {
		b.loaded = loaded
	}
}

// Scan implements kv.View.
func (b *batch) Scan(from, to []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func([]byte, []byte) bool) {
		b.order()
		b.scan(from, to)(yield)
	}
}

// Set implements kv.View.
func (b *batch) Set(key, value []byte) { b.recent.put(key, record{slices.Clone(value), true}, b.index) }

// Delete implements kv.View.
func (b *batch) Delete(key []byte) { b.recent.put(key, record{}, b.index) }

// DeleteRange implements kv.View.
func (b *batch) DeleteRange(from, to []byte) {
	b.order()
	clear(b.store.hot)
	must(b.spilled.DeleteRange(stored(nil, from), end(to), nil))
}

// order makes all writes so far visible to ordered scans.
func (b *batch) order() {
	if b.spilled == nil {
		b.spilled = b.store.db.NewIndexedBatch()
		b.from, b.loaded = b.spilled, nil
	} else if len(b.recent.records) == 0 {
		return
	}
	b.spill()
	b.recent = newRecent(0) // open views keep reading the old one
}

// spill copies the recent writes into the Pebble batch in key order, which makes each insertion cheap.
func (b *batch) spill() {
	entries, _ := b.recent.between(nil, nil, math.MaxUint64)
	var key []byte
	for _, e := range entries {
		b.store.hot.written(e.key, e.record)
		if key = stored(key[:0], e.key); e.exists {
			must(b.spilled.Set(key, e.value, nil))
		} else {
			must(b.spilled.Delete(key, nil))
		}
	}
}

// commit commits all writes to Pebble as the state at an index. The caller holds Machine.writing.
func (m *Machine) commit(b *batch, index uint64) {
	if b.spilled == nil {
		b.spilled = b.store.db.NewBatch()
	}
	defer b.spilled.Close()
	b.spill()
	must(b.spilled.Set(appliedKey, binary.BigEndian.AppendUint64(nil, index), nil))
	must(b.spilled.Commit(pebble.NoSync))
	m.mu.Lock()
	defer m.mu.Unlock()
	m.applied = index
	b.store.share(index)
}

// commitRecent commits between two calls of Apply. The caller holds Machine.writing.
func (m *Machine) commitRecent() {
	if m.store.now.index != m.applied {
		m.commit(m.begin(), m.applied)
	}
}

// tryCommit commits r if it is still the store's current set and nobody is writing.
func (m *Machine) tryCommit(r *recent) {
	if !m.writing.TryLock() {
		return
	}
	defer m.writing.Unlock()
	if m.store.now.recent == r {
		m.commitRecent()
	}
}
