package journal

import (
	"errors"
	"slices"
)

// copyMarks makes the Synced records of a Copy true of the copy's own disk. They may arrive before that has synced, and a
// tail that a power loss tears would then be taken for damage.
type copyMarks struct {
	head    []byte // the start of a record's head, which waits for the rest
	left    int64  // bytes of the last record's data that are still to come
	seq     uint64 // of the last record that has begun
	durable uint64 // the copy has synced the records up to this one
}

// correct takes the next bytes of the journal, which it leaves unchanged, and returns the next bytes of the copy.
func (m *copyMarks) correct(data []byte) ([]byte, error) {
	own := len(m.head) > 0
	if own {
		data = slices.Concat(m.head, data)
	}
	at, end := m.left, int64(len(data))
	for at+headLen <= end {
		r, _, ok := decodeHead(data[at:][:headLen])
		switch {
		case !ok:
			return nil, errors.New("journal: the original of the copy is damaged")
		case !isMeta(&r):
			m.seq = r.Seq
		case r.Type == synced && r.Seq > m.durable:
			if !own {
				data = slices.Clone(data)
				own = true
			}
			encodeHead(data[at:][:headLen], &Record{Type: synced, Seq: m.durable}, 0)
		}
		at += headLen + dataLen(&r)
	}
	m.left = max(0, at-end)
	m.head = append(m.head[:0], data[min(at, end):]...)
	return data[:min(at, end)], nil
}

// noteSync records that all bytes from correct are durable.
func (m *copyMarks) noteSync() {
	m.durable = m.seq
	if m.left > 0 {
		m.durable--
	}
}
