package spoke

// recent is a map that keeps at least the last limit keys that were put, and at most twice as many. It forgets a
// generation at a time, which needs no order of use.
type recent[K comparable, V any] struct {
	limit       int
	young, aged map[K]V
}

// get gives what was last put under a key; the zero value if nothing was, or that is forgotten.
func (r *recent[K, V]) get(k K) V {
	if v, ok := r.young[k]; ok {
		return v
	}
	return r.aged[k]
}

func (r *recent[K, V]) put(k K, v V) {
	if r.young == nil || len(r.young) >= r.limit {
		r.young, r.aged = map[K]V{}, r.young
	}
	r.young[k] = v
}
