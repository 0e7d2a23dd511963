package cache

import (
	"errors"

	"github.com/spokefs/spokefs/internal/bufpool"
	"github.com/spokefs/spokefs/storage/disk"
)

// Splices reports whether Extents can succeed.
func (s *Store) Splices() bool { return s.cfg.Splice }

// Extents calls use with the range of a file that holds each span, so that the kernel can send the bytes without
// copying them. A descriptor is valid during the call, and its bytes never change afterwards. They are not checked,
// except once if an earlier process wrote them, and by the scrub.
//
// It reports false if Config.Splice is off, a span is not cached in a plain file, or use returns false. The caller
// must then discard what it has got, and use ReadParts.
func (s *Store) Extents(spans []Span, use func(fd uintptr, off, n int64) bool) bool {
	var few [fewHits]hit
	hits := few[:0]
	for _, sp := range spans {
		if sp.Off < 0 || sp.Off+sp.Len > int64(sp.Ref.Len) {
			return false
		}
		hits = append(hits, hit{Span: sp})
	}
	p := s.pool
	p.mu.Lock()
	ok := s.cfg.Splice && s.locateLocked(hits)
	p.mu.Unlock()
	for i := 0; ok && i < len(hits); i++ {
		ok = p.extent(&hits[i], use) == nil
	}
	if !ok {
		return false
	}
	p.mu.Lock()
	for i := range hits {
		h := &hits[i]
		h.seg.trust(h.at, h.Ref.Len)
		if id, ok := s.findLocked(h.Ref); ok {
			s.useLocked(id, int(h.Len))
		}
	}
	p.mu.Unlock()
	s.countHits(hits)
	return true
}

var errNoExtent = errors.New("the bytes cannot be spliced")

// extent checks that a record is the blob's, and calls use with the span's place.
func (p *Pool) extent(h *hit, use func(fd uintptr, off, n int64) bool) error {
	f, err := p.files.acquire(h.seg, &h.seg.data, disk.ReadWrite)
	if err != nil {
		return err
	}
	defer p.files.release(&h.seg.data)
	fd, ok := f.Fd()
	if !ok {
		return errNoExtent
	}
	buf := bufferPool.Get().(*buffers)
	defer bufferPool.Put(buf)
	head := buf.head[:headLen(h.Ref.Len)]
	if h.trusted {
		_, err = f.ReadAt(head, h.at)
	} else {
		data := bufpool.Get(int(h.Ref.Len))
		_, err = readBlob(f, h.at, h.Ref.Len, *data, 0, buf)
		bufpool.Put(data)
	}
	if err == nil {
		_, err = parseHeadOf(head, h.Ref)
	}
	if err == nil && !use(fd, h.at+int64(len(head))+h.Off, h.Len) {
		err = errNoExtent
	}
	return err
}

// trusts reports whether the record of a blob of n bytes is known to be intact: this process has written it or checked
// all of it. The cache is never synced, so after a power loss a record may have a valid head and wrong data.
func (seg *segment) trusts(at int64, n uint32) bool {
	word, bit := checkedBit(at)
	marked := word < len(seg.checked) && seg.checked[word]&bit != 0
	return !seg.inherited || n >= diskBlock && marked
}

// trust records that a whole record was checked. Small records can share a bit, so they are checked every time.
func (seg *segment) trust(at int64, n uint32) {
	if !seg.inherited || n < diskBlock {
		return
	}
	word, bit := checkedBit(at)
	if word >= len(seg.checked) {
		seg.checked = append(seg.checked, make([]uint64, word+1-len(seg.checked))...)
	}
	seg.checked[word] |= bit
}

func checkedBit(at int64) (word int, bit uint64) {
	block := at / diskBlock
	return int(block / 64), 1 << (block % 64)
}
