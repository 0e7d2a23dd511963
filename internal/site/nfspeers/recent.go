package nfspeers

import (
	"sync"
	"time"
)

// recentKeys is how many keys a recent keeps at least. It keeps at most twice as many.
const recentKeys = 1 << 14

// recent remembers the values that were put last, and when. Its zero value is ready for concurrent use.
type recent[K comparable, V any] struct {
	mu         sync.Mutex
	young, old map[K]dated[V]
}

type dated[V any] struct {
	value V
	put   time.Time
}

// get reports false unless the key was put within some time.
func (r *recent[K, V]) get(key K, within time.Duration) (V, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	d, ok := r.young[key]
	if !ok {
		d, ok = r.old[key]
	}
	return d.value, ok && time.Since(d.put) < within
}

func (r *recent[K, V]) put(key K, value V) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.young == nil || len(r.young) >= recentKeys {
		r.old = r.young
		r.young = map[K]dated[V]{}
	}
	r.young[key] = dated[V]{value, time.Now()}
}
