package state

import (
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

const (
	// maxPreloads is how many reads one call keeps going, which is about the queue of a fast disk.
	maxPreloads = 128
	// minPreload is the least number of keys that are worth the goroutines.
	minPreload = 4
)

// preloaded has what a database had under some keys. Later writes take precedence.
type preloaded map[string]record

// preload reads keys at the same time. If their blocks are cached, the first goroutines take them all, and the others just end.
func preload(from pebble.Reader, keys [][]byte) preloaded {
	if len(keys) < minPreload {
		return nil
	}
	records := make([]record, len(keys))
	var taken atomic.Int64
	var reading sync.WaitGroup
	for range min(len(keys), maxPreloads) {
		reading.Go(func() {
			for i := taken.Add(1) - 1; i < int64(len(keys)); i = taken.Add(1) - 1 {
				records[i] = reader{from}.get(keys[i])
			}
		})
	}
	reading.Wait()
	all := make(preloaded, len(keys))
	for i, key := range keys {
		all[string(key)] = records[i]
	}
	return all
}
