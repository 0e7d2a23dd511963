package state

import (
	"errors"
	"fmt"
	"iter"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"

	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/storage/disk"
)

// Scratch is a kv.View for temporary data that is larger than memory. It keeps sorted runs on disk and uses a few MiB
// of memory. Writes are visible at once. An I/O error panics, as in a Machine, which is on the same disk.
type Scratch struct {
	db *pebble.DB
}

var _ kv.View = (*Scratch)(nil)

// scratchMemory is the size of the block cache and of the memtable.
const scratchMemory = 8 << 20

// OpenScratch creates an empty Scratch in a subdirectory of dir, replacing any earlier one.
func OpenScratch(dir disk.Dir, name string) (*Scratch, error) {
	if err := dir.RemoveAll(name); err != nil {
		return nil, fmt.Errorf("scratch: %w", err)
	}
	sub, err := dir.Dir(name)
	if err != nil {
		return nil, fmt.Errorf("scratch: %w", err)
	}
	vfs, path := sub.VFS()
	cache := newCache(scratchMemory, scratchMemory)
	defer cache.Unref()
	o := &pebble.Options{FS: vfs, Cache: cache, MemTableSize: scratchMemory, DisableWAL: true,
		FormatMajorVersion: pebble.FormatValueSeparation, Logger: quiet{}}
	for i := range o.Levels {
		o.Levels[i].FilterPolicy = bloom.FilterPolicy(10)
	}
	db, err := pebble.Open(path, o)
	if err != nil {
		return nil, fmt.Errorf("scratch: %w", err)
	}
	return &Scratch{db}, nil
}

// Get implements kv.View.
func (s *Scratch) Get(key []byte) ([]byte, bool) {
	p, closer, err := s.db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, false
	}
	must(err)
	out := append([]byte(nil), p...)
	must(closer.Close())
	return out, true
}

// Scan implements kv.View.
func (s *Scratch) Scan(from, to []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func([]byte, []byte) bool) {
		it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: to})
		must(err)
		defer func() { must(it.Close()) }()
		for ok := it.First(); ok; ok = it.Next() {
			if !yield(it.Key(), it.Value()) {
				return
			}
		}
	}
}

// Set implements kv.View.
func (s *Scratch) Set(key, value []byte) { must(s.db.Set(key, value, pebble.NoSync)) }

// Delete implements kv.View.
func (s *Scratch) Delete(key []byte) { must(s.db.Delete(key, pebble.NoSync)) }

// DeleteRange implements kv.View.
func (s *Scratch) DeleteRange(from, to []byte) { must(s.db.DeleteRange(from, to, pebble.NoSync)) }

// Close closes the database.
func (s *Scratch) Close() error { return s.db.Close() }
