package namespace

import (
	"slices"

	"github.com/spokefs/spokefs/fabric/kv"
)

// tentatively calls change, and returns a function that takes back what it did to the records and the counters.
func (m *machine) tentatively(change func()) (revert func()) {
	r := &recorder{View: m.v}
	counters := m.c
	m.v = r
	change()
	m.v = r.View
	return func() {
		m.c = counters
		for _, old := range slices.Backward(r.old) {
			if old.existed {
				m.v.Set(old.key, old.value)
			} else {
				m.v.Delete(old.key)
			}
		}
	}
}

// recorder is a view that remembers the records that are overwritten through it.
type recorder struct {
	kv.View
	old []oldRecord
}

type oldRecord struct {
	key, value []byte
	existed    bool
}

func (r *recorder) remember(key []byte) {
	value, ok := r.Get(key)
	r.old = append(r.old, oldRecord{slices.Clone(key), slices.Clone(value), ok})
}

// Set implements kv.View.
func (r *recorder) Set(key, value []byte) {
	r.remember(key)
	r.View.Set(key, value)
}

// Delete implements kv.View.
func (r *recorder) Delete(key []byte) {
	r.remember(key)
	r.View.Delete(key)
}

// DeleteRange implements kv.View.
func (r *recorder) DeleteRange(from, to []byte) {
	for key, value := range r.Scan(from, to) {
		r.old = append(r.old, oldRecord{slices.Clone(key), slices.Clone(value), true})
	}
	r.View.DeleteRange(from, to)
}
