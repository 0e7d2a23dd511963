// Package kv defines the ordered key-value view that state machines read and write. fabric/hub/state implements it on
// Pebble, and Mem is the reference implementation.
package kv

import "iter"

// View is one batch over a store, and reads its own writes. It copies the keys and values that it is given. Those that
// it returns are valid until the next call. A read error is sticky, and fabric/hub/state checks it before it commits. A
// View is not safe for concurrent use.
type View interface {
	Get(key []byte) (value []byte, ok bool)
	// Preload announces Gets of keys that lie far apart, so that a store can read them from its disk at the same time. It changes
	// no result, and replaces the last announcement.
	Preload(keys [][]byte)
	// Scan returns pairs with from <= key < to in order; to nil means to the end. The view must
	// not be written during a scan.
	Scan(from, to []byte) iter.Seq2[[]byte, []byte]
	Set(key, value []byte)
	Delete(key []byte)
	DeleteRange(from, to []byte)
}
