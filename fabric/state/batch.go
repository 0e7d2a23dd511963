package state

import (
	"encoding/binary"
	"iter"
	"math"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// batch is the kv.View of the commands of one call of Apply. They write into the store's recent, unless they need
// keys in order: from then on all goes into a batch of Pebble's, which has to be committed before views see it.
type batch struct {
	reader
	store   *store
	index   uint64 // the first of the call
	recent  *recent
	spilled *pebble.Batch // nil: nothing is
}

// begin gives the batch that follows what is applied. Machine.writing is held.
func (m *Machine) begin() *batch {
	s := m.store
	return &batch{reader: reader{s.db}, store: s, index: m.applied + 1, recent: s.now.recent}
}

// Get implements kv.View.
func (b *batch) Get(key []byte) ([]byte, bool) {
	if v := b.recent.records[string(key)]; v != nil {
		return slices.Clip(v.value), v.exists
	}
	if r := b.store.hot[string(key)]; r != nil {
		return slices.Clip(r.value), r.exists
	}
	r := b.get(key)
	b.store.hot.read(key, r)
	return slices.Clip(r.value), r.exists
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

// order makes all that was written readable in order.
func (b *batch) order() {
	if b.spilled == nil {
		b.spilled = b.store.db.NewIndexedBatch()
		b.from = b.spilled
	} else if len(b.recent.records) == 0 {
		return
	}
	b.spill()
	b.recent = newRecent(0) // views go on reading the other
}

// spill copies what is recent into Pebble's batch, in the order of keys: each insertion begins where the last ended.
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

// commit hands all that is written to Pebble, as the state at an index. Machine.writing is held.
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

// commitRecent is commit between two calls of Apply. Machine.writing is held.
func (m *Machine) commitRecent() {
	if m.store.now.index != m.applied {
		m.commit(m.begin(), m.applied)
	}
}

// tryCommit commits r if it is the store's still, and nobody is writing.
func (m *Machine) tryCommit(r *recent) {
	if !m.writing.TryLock() {
		return
	}
	defer m.writing.Unlock()
	if m.store.now.recent == r {
		m.commitRecent()
	}
}
