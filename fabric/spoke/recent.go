package spoke

// recent is a map that keeps at least the last limit keys, and at most twice as many. It forgets a whole generation at
// a time, so it need not track the order of use.
type recent[K comparable, V any] struct {
	limit             int
	current, previous map[K]V
}

// get returns the value of a key, or the zero value if it is absent or forgotten.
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
