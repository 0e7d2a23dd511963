package state

// Bounds of what hot keeps.
const (
	maxHot      = 4096 // records
	maxHotValue = 512  // bytes
)

// hot keeps what commands have read lately, absences too. Every command reads the same few records
// (counters, its session, a directory), and each read of Pebble's searches all its levels. It is behind
// recent, and Machine.writing guards it.
type hot map[string]*record

type record struct {
	value  []byte
	exists bool
}

// read keeps the result of a read, and its memory. When full it starts over: what is hot is back at once.
func (h hot) read(key []byte, r record) {
	if len(r.value) > maxHotValue {
		return
	}
	if len(h) == maxHot {
		clear(h)
	}
	h[string(key)] = &r
}

// written follows a write of a record, if it is kept. It takes the value's memory.
func (h hot) written(key string, now record) {
	if len(now.value) > maxHotValue {
		delete(h, key)
	} else if r := h[key]; r != nil {
		*r = now
	}
}
