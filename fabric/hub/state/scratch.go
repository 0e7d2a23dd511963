package state

import (
	"errors"
	"fmt"
	"iter"
	"runtime"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/storage/disk"
)

// Scratch is a kv.View for temporary data that is larger than memory. It keeps sorted runs on disk and uses a few MiB
// of memory. It is safe for concurrent use, and writes are visible at once. An I/O error panics, as in a Machine, which
// is on the same disk.
type Scratch struct {
	db   *pebble.DB
	dir  disk.Dir
	name string // of its subdirectory
}

var _ kv.View = (*Scratch)(nil)

// scratchMemory is the size of the block cache and of the memtable.
const scratchMemory = 8 << 20

// OpenScratch creates an empty Scratch in a subdirectory of dir, replacing any earlier one.
func OpenScratch(dir disk.Dir, name string) (*Scratch, error) {
	if err := dir.RemoveAll(name); err != nil {
		return nil, fmt.Errorf("scratch: %w", err)
	}
	return openScratch(dir, name)
}

// ReopenScratch is OpenScratch, but keeps the content if it can be opened. After a crash that is what was written up to
// some point.
func ReopenScratch(dir disk.Dir, name string) (*Scratch, error) {
	if s, err := openScratch(dir, name); err == nil {
		return s, nil
	}
	return OpenScratch(dir, name)
}

func openScratch(dir disk.Dir, name string) (*Scratch, error) {
	sub, err := dir.Dir(name)
	if err != nil {
		return nil, fmt.Errorf("scratch: %w", err)
	}
	vfs, path := sub.VFS()
	cache := newCache(scratchMemory, scratchMemory)
	defer cache.Unref()
	o := &pebble.Options{FS: vfs, Cache: cache, MemTableSize: scratchMemory, DisableWAL: true,
		FormatMajorVersion: pebble.FormatValueSeparation, Logger: quiet{}}
	// Deleted marks would otherwise stay in the memtable, and even a small namespace's would grow to the full size.
	o.FlushDelayDeleteRange = 10 * time.Second
	s := &Scratch{dir: dir, name: name}
	o.EventListener = &pebble.EventListener{DataCorruption: func(found pebble.DataCorruptionInfo) { s.must(found.Details) }}
	o.CompactionConcurrencyRange = func() (int, int) { return 1, max(runtime.GOMAXPROCS(0)/2, 1) }
	for i := range o.Levels {
		o.Levels[i].Compression = func() *sstable.CompressionProfile { return sstable.NoCompression } // digests
		o.Levels[i].FilterPolicy = bloom.FilterPolicy(10)
	}
	if s.db, err = pebble.Open(path, o); err != nil {
		return nil, fmt.Errorf("scratch: %w", err)
	}
	return s, nil
}

// must panics on an error, after removing the files so that the next process does not meet the same damage.
func (s *Scratch) must(err error) {
	if err != nil {
		must(errors.Join(err, s.dir.RemoveAll(s.name)))
	}
}

// Get implements kv.View.
func (s *Scratch) Get(key []byte) ([]byte, bool) {
	p, closer, err := s.db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, false
	}
	s.must(err)
	out := append([]byte(nil), p...)
	s.must(closer.Close())
	return out, true
}

// Scan implements kv.View.
func (s *Scratch) Scan(from, to []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func([]byte, []byte) bool) {
		it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: to})
		s.must(err)
		defer func() { s.must(it.Close()) }()
		for ok := it.First(); ok; ok = it.Next() {
			if !yield(it.Key(), it.Value()) {
				return
			}
		}
	}
}

// Set implements kv.View.
func (s *Scratch) Set(key, value []byte) { s.must(s.db.Set(key, value, pebble.NoSync)) }

// SetKeys implements collect.KeySetter.
func (s *Scratch) SetKeys(keys []byte, size int) {
	b := s.db.NewBatch()
	for key := range slices.Chunk(keys, size) {
		s.must(b.Set(key, nil, nil))
	}
	s.must(b.Commit(pebble.NoSync))
	s.must(b.Close())
}

// Delete implements kv.View.
func (s *Scratch) Delete(key []byte) { s.must(s.db.Delete(key, pebble.NoSync)) }

// Preload implements kv.View, and does nothing.
func (*Scratch) Preload([][]byte) {}

// DeleteRange implements kv.View.
func (s *Scratch) DeleteRange(from, to []byte) { s.must(s.db.DeleteRange(from, to, pebble.NoSync)) }

// Close writes what is in memory, unless the disk refuses that for long, and closes the database.
func (s *Scratch) Close() error {
	if flushed, err := s.db.AsyncFlush(); err == nil {
		select {
		case <-flushed:
		case <-time.After(2 * time.Second):
		}
	}
	return s.db.Close()
}
