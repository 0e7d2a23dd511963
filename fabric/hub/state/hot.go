package state

// Bounds of what hot keeps.
const (
	maxHot      = 4096 // records
	maxHotValue = 512  // bytes
)

// hot caches the records and absences that commands have read recently. Every command reads the same few records
// (counters, its session, a directory), and each Pebble read searches all levels. It is consulted after recent.
// Machine.writing guards it.
type hot map[string]*record

type record struct {
	value  []byte
	exists bool
}

// read caches the result of a read and takes ownership of it. When the cache is full it is cleared, since hot records
// return at once.
func (h hot) read(key []byte, r record) {
	if len(r.value) > maxHotValue {
		return
	}
	if len(h) == maxHot {
		clear(h)
	}
	h[string(key)] = &r
}

// written updates a cached record after a write, and takes ownership of the value.
func (h hot) written(key string, now record) {
	if len(now.value) > maxHotValue {
		delete(h, key)
	} else if r := h[key]; r != nil {
		*r = now
	}
}
