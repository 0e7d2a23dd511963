package state

import (
	"slices"
	"strings"
	"sync"
)

// recent holds the writes that Pebble does not have yet. An insertion costs several times less here than there, and
// most records of a busy namespace (counters, directories, slots) are overwritten before they reach Pebble. One
// goroutine writes, and only that one may read without mu.
type recent struct {
	mu      sync.RWMutex
	records map[string]*version
	// kinds groups the records by the first byte of their keys, in the order of their first write. For keys with
	// growing numbers that is nearly key order, which makes sorting cheap.
	kinds [256][]*version
	bytes int // of all versions
}

// entry is a record with its key.
type entry struct {
	key string
	record
}

// version is a record's value after one call of Apply. Older versions are kept for views that began earlier.
type version struct {
	entry
	index uint64 // of that call's first command
	older *version
}

// versionSize is about what a version takes beside its key and value, in bytes.
const versionSize = 96

func newRecent(size int) *recent { return &recent{records: make(map[string]*version, size)} }

// kind is the first byte of a key; the empty one sorts with 0.
func kind(key []byte) int {
	if len(key) == 0 {
		return 0
	}
	return int(key[0])
}

// at returns the version that was the newest at an index, or nil.
func (v *version) at(index uint64) *version {
	for v != nil && v.index > index {
		v = v.older
	}
	return v
}

// put stores a record and takes ownership of its memory.
func (r *recent) put(key []byte, now record, index uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.bytes += len(now.value)
	switch v := r.records[string(key)]; {
	case v == nil:
		v = &version{entry: entry{string(key), now}, index: index}
		r.records[v.key], r.kinds[kind(key)] = v, append(r.kinds[kind(key)], v)
		r.bytes += len(key) + versionSize
	case v.index == index:
		r.bytes -= len(v.value)
		v.record = now
	default:
		older := *v
		v.record, v.index, v.older = now, index, &older
		r.bytes += versionSize
	}
}

// get returns a record as it was at an index; ok is false if it had not been written by then.
func (r *recent) get(key []byte, index uint64) (_ record, ok bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if v := r.records[string(key)].at(index); v != nil {
		return v.record, true
	}
	return record{}, false
}

// between returns, in order, the records from one key up to another (or the end, if nil) as they were at an index, and
// how many it had to examine.
func (r *recent) between(from, to []byte, index uint64) (found []entry, looked int) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	last := kind(to)
	if to == nil {
		last, found = len(r.kinds)-1, make([]entry, 0, len(r.records))
	}
	for k := kind(from); k <= last; k++ {
		before := len(found)
		for _, v := range r.kinds[k] {
			if v = v.at(index); v != nil && v.key >= string(from) && (to == nil || v.key < string(to)) {
				found = append(found, v.entry)
			}
		}
		looked += len(r.kinds[k])
		slices.SortFunc(found[before:], func(a, b entry) int { return strings.Compare(a.key, b.key) })
	}
	return found, looked
}
