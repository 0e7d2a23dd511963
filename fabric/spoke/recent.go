package spoke

// recent is a map that keeps at least the last limit keys that were put, and at most twice as many. It forgets a
// generation at a time, which needs no order of use.
type recent[K comparable, V any] struct {
	limit             int
	current, previous map[K]V
}

// get gives what was last put under a key; the zero value if nothing was, or that is forgotten.
func (r *recent[K, V]) get(k K) V {
	if v, ok := r.current[k]; ok {
		return v
	}
	return r.previous[k]
}

func (r *recent[K, V]) put(k K, v V) {
	if r.current == nil || len(r.current) >= r.limit {
		r.current, r.previous = map[K]V{}, r.current
	}
	r.current[k] = v
}
