package bufpool

import "sync/atomic"

// Handover lets the consumer of an iterator keep the buffer that the producer would otherwise reuse, which saves a copy.
// A nil Handover hands over nothing.
type Handover struct{ offered atomic.Pointer[[]byte] }

// Offer calls yield, which passes on the last bytes of buf. It then returns buf to the pool, unless the consumer has taken it.
func (h *Handover) Offer(buf *[]byte, yield func() bool) bool {
	if h != nil {
		h.offered.Store(buf)
	}
	more := yield()
	if h == nil || h.offered.CompareAndSwap(buf, nil) {
		Put(buf)
	}
	return more
}

// Take returns the offered buffer if data is its end, and otherwise nil. The caller then owns the buffer.
func (h *Handover) Take(data []byte) *[]byte {
	if h == nil || len(data) == 0 {
		return nil
	}
	buf := h.offered.Load()
	if buf == nil || len(*buf) < len(data) || &(*buf)[len(*buf)-len(data)] != &data[0] || !h.offered.CompareAndSwap(buf, nil) {
		return nil
	}
	return buf
}
