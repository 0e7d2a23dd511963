package nfspeers

import (
	"sync"
	"time"

	"github.com/spokefs/spokefs/internal/recent"
)

// memoKeys is how many keys a memo keeps at least. It keeps at most twice as many.
const memoKeys = 1 << 14

// memo remembers the values that were put last, and when. Its zero value is ready for concurrent use.
type memo[K comparable, V any] struct {
	mu     sync.Mutex
	values recent.Map[K, dated[V]]
}

type dated[V any] struct {
	value V
	put   time.Time
}

// get reports false unless the key was put within some time.
func (m *memo[K, V]) get(key K, within time.Duration) (V, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	d := m.values.Get(key)
	return d.value, !d.put.IsZero() && time.Since(d.put) < within
}

func (m *memo[K, V]) put(key K, value V) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.values.Limit = memoKeys
	m.values.Put(key, dated[V]{value, time.Now()})
}
