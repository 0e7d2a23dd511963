package cache

import (
	"encoding/binary"
	"sync/atomic"

	"github.com/spokefs/spokefs/storage"
)

// sharingSlots is the size of a sharing table, which takes 4 bytes per slot.
const sharingSlots = 1 << 20

// sharing estimates what deduplication saves readers: the bytes that are read from a chunk which the node has because
// it was read at another place, in the same file or another. The index has no room for that place, so a direct-mapped
// table remembers it for the chunks that were read last. What the table has forgotten counts as an ordinary hit.
//
// A nil *sharing counts nothing.
type sharing struct {
	bytes atomic.Int64
	slots [sharingSlots]atomic.Uint32 // 16 bits of the chunk's digest and 16 of its place; 0 if empty
}

func (s *sharing) slot(ref *storage.Ref) (slot *atomic.Uint32, tag uint32) {
	digest := binary.LittleEndian.Uint64(ref.Sum[:]) ^ binary.LittleEndian.Uint64(ref.Sum[24:])
	return &s.slots[digest%sharingSlots], uint32(digest>>48) << 16
}

// read records a read of a span. The chunk moves to the span's place when it has been read to its end there.
func (s *sharing) read(p *Span) {
	if s == nil || p.Place == 0 {
		return
	}
	slot, tag := s.slot(&p.Ref)
	old, now := slot.Load(), tag|uint32(p.Place*0x9e3779b97f4a7c15>>48)|1
	switch {
	case old == now:
	case old == 0 || old&^0xffff != tag:
		slot.Store(now)
	default:
		s.bytes.Add(p.Len)
		if p.Off+p.Len == int64(p.Ref.Len) {
			slot.Store(now)
		}
	}
}

// forget records that a chunk is being fetched, so that its next read has saved nothing.
func (s *sharing) forget(ref *storage.Ref) {
	if s != nil {
		slot, _ := s.slot(ref)
		slot.Store(0)
	}
}

func (s *sharing) total() int64 {
	if s == nil {
		return 0
	}
	return s.bytes.Load()
}
