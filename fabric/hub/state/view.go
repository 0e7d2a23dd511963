package state

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/spokefs/spokefs/fabric/kv"
)

// shared is the data behind all views between two commits: a Pebble snapshot, and the writes since.
type shared struct {
	stored *pebble.Snapshot
	index  uint64 // of stored
	recent *recent
	users  atomic.Int64 // views, and the store while it is the newest
}

// share makes the database's current content, the state at an index, the base of the next views. The caller holds
// Machine.mu, unless the store is not in use yet.
func (s *store) share(index uint64) {
	size := 0
	if s.now != nil {
		size = len(s.now.recent.records)
		s.now.release()
	}
	s.now = &shared{stored: s.db.NewSnapshot(), index: index, recent: newRecent(size)}
	s.now.users.Store(1)
}

func (s *shared) release() {
	if s.users.Add(-1) == 0 {
		s.stored.Close()
	}
}

// View returns a consistent, read-only view of the applied state. done releases it.
func (m *Machine) View() (kv.View, func()) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.retired {
		return &kv.Mem{}, func() {}
	}
	from := m.store
	v := &view{reader: reader{from.now.stored}, m: m, recent: from.now.recent, index: m.applied}
	s := from.now
	s.users.Add(1)
	from.views.Add(1)
	return v, func() {
		s.release()
		from.views.Done()
	}
}

// Retire makes later views empty, and waits until the others are released. Close is then safe although readers remain.
// Nothing may be applied afterwards.
func (m *Machine) Retire() {
	m.mu.Lock()
	m.retired = true
	last := m.store
	m.mu.Unlock()
	last.views.Wait()
}

// view is a kv.View of the state at one index.
type view struct {
	reader
	m      *Machine
	recent *recent
	index  uint64
	loaded preloaded
}

// Get implements kv.View.
func (v *view) Get(key []byte) ([]byte, bool) {
	r, ok := v.recent.get(key, v.index)
	if !ok {
		r, ok = v.loaded[string(key)]
	}
	if !ok {
		r = v.get(key)
	}
	return slices.Clip(r.value), r.exists
}

// Preload implements kv.View.
func (v *view) Preload(keys [][]byte) { v.loaded = preload(v.from, keys) }

// fewRecent is how many recent records a scan may examine before it asks for them to be committed.
const fewRecent = 64

// Scan implements kv.View.
func (v *view) Scan(from, to []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func([]byte, []byte) bool) {
		over, looked := v.recent.between(from, to, v.index)
		if looked > fewRecent {
			v.m.tryCommit(v.recent) // speeds up later scans
		}
		next := func() bool {
			e := over[0]
			over = over[1:]
			return !e.exists || yield([]byte(e.key), e.value)
		}
		for key, value := range v.scan(from, to) {
			replaced := false
			for len(over) > 0 && over[0].key <= string(key) {
				if replaced = over[0].key == string(key); !next() {
					return
				}
			}
			if !replaced && !yield(key, value) {
				return
			}
		}
		for len(over) > 0 && next() {
		}
	}
}

const viewWritten = "state: write to a read-only view"

// Set implements kv.View.
func (*view) Set(_, _ []byte) { panic(viewWritten) }

// Delete implements kv.View.
func (*view) Delete([]byte) { panic(viewWritten) }

// DeleteRange implements kv.View.
func (*view) DeleteRange(_, _ []byte) { panic(viewWritten) }

// reader reads the user's keys from Pebble. A read error ends the process, because the state is then unknown.
type reader struct{ from pebble.Reader }

// stored returns a user's key with its prefix.
func stored[K string | []byte](dst []byte, key K) []byte { return append(append(dst, prefix), key...) }

// end returns the stored form of a range's end, where nil means the end of all user keys.
func end(key []byte) []byte {
	if key == nil {
		return []byte{prefix + 1}
	}
	return stored(nil, key)
}

func must(err error) {
	if err != nil {
		panic(fmt.Sprintf("state: %v", err))
	}
}

func (r reader) get(key []byte) record {
	p, closer, err := r.from.Get(stored(make([]byte, 0, 1+len(key)), key))
	if errors.Is(err, pebble.ErrNotFound) {
		return record{}
	}
	must(err)
	defer closer.Close()
	return record{slices.Clone(p), true}
}

func (r reader) scan(from, to []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func([]byte, []byte) bool) {
		it, err := r.from.NewIter(&pebble.IterOptions{LowerBound: stored(nil, from), UpperBound: end(to)})
		must(err)
		defer func() { must(it.Close()) }()
		for ok := it.First(); ok; ok = it.Next() {
			if !yield(it.Key()[1:], it.Value()) {
				return
			}
		}
	}
}
