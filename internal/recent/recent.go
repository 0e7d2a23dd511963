// Package recent remembers the latest values in bounded memory.
package recent

// Map forgets a whole generation of values at a time, so it need not track the order of use. It keeps two generations, whose
// sizes are at most Limit each.
type Map[K comparable, V any] struct {
	Limit int
	Size  func(V) int // if nil, each value has size 1

	current, previous map[K]V
	used              int // the size of current
}

// Get returns the value of a key, or the zero value if it is absent or forgotten.
func (r *Map[K, V]) Get(k K) V {
	if v, ok := r.current[k]; ok {
		return v
	}
	return r.previous[k]
}

// Use is Get, and keeps the value for as long as a new one.
func (r *Map[K, V]) Use(k K) V {
	if v, ok := r.current[k]; ok {
		return v
	}
	v, ok := r.previous[k]
	if ok {
		r.Put(k, v)
	}
	return v
}

// Put sets the value of a key.
func (r *Map[K, V]) Put(k K, v V) {
	if r.current == nil || r.used+r.sizeOf(v) > r.Limit {
		r.previous = r.current
		r.current = map[K]V{}
		r.used = 0
	}
	if old, ok := r.current[k]; ok {
		r.used -= r.sizeOf(old)
	}
	r.current[k] = v
	r.used += r.sizeOf(v)
}

// Take is Get, and forgets the key. An empty Map holds no memory.
func (r *Map[K, V]) Take(k K) V {
	v := r.Get(k)
	if old, ok := r.current[k]; ok {
		r.used -= r.sizeOf(old)
	}
	delete(r.current, k)
	delete(r.previous, k)
	if len(r.current) == 0 && len(r.previous) == 0 { // a map does not shrink
		r.current = nil
		r.previous = nil
	}
	return v
}

func (r *Map[K, V]) sizeOf(v V) int {
	if r.Size == nil {
		return 1
	}
	return r.Size(v)
}

// Held adds up the sizes of all values.
func (r *Map[K, V]) Held() int {
	held := r.used
	for _, v := range r.previous {
		held += r.sizeOf(v)
	}
	return held
}
