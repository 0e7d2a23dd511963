package cache

import (
	"cmp"
	"math/bits"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/spokefs/spokefs/cache/evict"
	"github.com/spokefs/spokefs/storage"
)

// Bit widths within a slot.
const (
	lenBits = 22 // a blob's length minus one
	offBits = 28 // a record's offset in its segment
	idBits  = 28 // a slot's ID

	maxSegment = 1 << offBits
	pageBits   = 8 // IDs are handed to segments in pages of 256

	// maxBlobs leaves room in the ID space for partly used pages and dead slots.
	maxBlobs = 200_000_000
	// indexBytesPerBlob covers a slot, and its part of the dead slots, the buckets and the eviction policy's memory.
	indexBytesPerBlob = 22
	// maxChain is the mean length of a hash chain at which the bucket array grows.
	maxChain = 4
	// blockLen is how many buckets are allocated at once.
	blockLen = 1024
)

// hashOf is the hash of a blob's name that tables store.
func hashOf(ref *storage.Ref) uint64 { return xxh3.Hash(ref.Sum[:]) }

// makeKey packs 42 bits of a hash and a length. Two blobs with the same key displace each other, but
// are never mistaken for each other, because a read compares the full name.
func makeKey(hash uint64, n uint32) uint64 {
	return hash>>lenBits<<lenBits | uint64(n-1)&(1<<lenBits-1)
}

func sizeOfKey(key uint64) uint32 { return uint32(key&(1<<lenBits-1)) + 1 }

// slot is the 16 bytes of memory that a record costs. A slot is live (it has a policy state and is in
// a hash chain), being written, or dead.
type slot struct {
	key  uint64
	bits uint64 // offset, ID of the next slot in the chain, policy state
}

// writing, as the next ID, marks a slot whose record is being written.
const writing = 1<<idBits - 1

func newSlot(key uint64, off int64) slot {
	return slot{key: key, bits: uint64(off)<<(idBits+8) | writing<<8}
}

func (s *slot) size() uint32       { return sizeOfKey(s.key) }
func (s *slot) off() int64         { return int64(s.bits >> (idBits + 8)) }
func (s *slot) end() int64         { return s.off() + recordLen(s.size()) }
func (s *slot) next() evict.ID     { return evict.ID(s.bits >> 8 & writing) }
func (s *slot) state() evict.State { return evict.State(s.bits) }
func (s *slot) live() bool         { return s.state() != 0 }
func (s *slot) dead() bool         { return !s.live() && s.next() != writing }

func (s *slot) setNext(id evict.ID)     { s.bits = s.bits&^(writing<<8) | uint64(id)<<8 }
func (s *slot) setState(st evict.State) { s.bits = s.bits&^0xff | uint64(st) }

// page maps a run of IDs to the slots of a segment from index first on.
type page struct {
	seg   *segment
	first int
}

// position is a place in the order in which records were written.
type position struct {
	seq uint64
	off int64
}

func (a position) before(b position) bool { return a.seq < b.seq || a.seq == b.seq && a.off < b.off }

// index finds blobs by key and by age. It is a chained hash table whose entries are the slots of the
// segments.
type index struct {
	blocks    []*[blockLen]evict.ID // the buckets; 0 ends a chain
	buckets   uint64                // in use
	live      int
	pages     []page // page 0 is unused
	freePages []uint32
	segments  []*segment // by seq
	clock     int64      // bytes admitted
}

func newIndex() index {
	return index{blocks: []*[blockLen]evict.ID{{}}, buckets: blockLen, pages: make([]page, 1)}
}

func (x *index) bucketAt(i uint64) *evict.ID { return &x.blocks[i/blockLen][i%blockLen] }

// half returns the largest power of two that is at most the number of buckets.
func (x *index) half() uint64 { return 1 << (bits.Len64(x.buckets) - 1) }

func (x *index) bucket(key uint64) *evict.ID {
	i := key >> lenBits & (2*x.half() - 1)
	if i >= x.buckets { // not split off yet
		i -= x.half()
	}
	return x.bucketAt(i)
}

func (x *index) locate(id evict.ID) (*segment, int) {
	p := x.pages[id>>pageBits]
	return p.seg, p.first + int(id&(1<<pageBits-1))
}

func (x *index) slot(id evict.ID) *slot {
	seg, i := x.locate(id)
	return &seg.slots[i]
}

func (seg *segment) id(i int) evict.ID {
	return evict.ID(seg.pages[i>>pageBits]<<pageBits) | evict.ID(i&(1<<pageBits-1))
}

func (x *index) has(key uint64) bool {
	_, ok := x.Find(key)
	return ok
}

// setPages gives a segment IDs for exactly n slots, and reports whether there were enough.
func (x *index) setPages(seg *segment, n int) bool {
	want := (n + 1<<pageBits - 1) >> pageBits
	for len(seg.pages) > want {
		last := seg.pages[len(seg.pages)-1]
		seg.pages = seg.pages[:len(seg.pages)-1]
		x.pages[last] = page{}
		x.freePages = append(x.freePages, last)
	}
	for len(seg.pages) < want {
		var p uint32
		switch free := len(x.freePages); {
		case free > 0:
			p, x.freePages = x.freePages[free-1], x.freePages[:free-1]
		case len(x.pages) < writing>>pageBits:
			p = uint32(len(x.pages))
			x.pages = append(x.pages, page{})
		default:
			return false
		}
		x.pages[p] = page{seg, len(seg.pages) << pageBits}
		seg.pages = append(seg.pages, p)
	}
	return true
}

func (x *index) link(seg *segment, i int) {
	b := x.bucket(seg.slots[i].key)
	seg.slots[i].setNext(*b)
	*b = seg.id(i)
}

func (x *index) unlink(seg *segment, i int) {
	s, id := &seg.slots[i], seg.id(i)
	b := x.bucket(s.key)
	if *b == id {
		*b = s.next()
		return
	}
	prev := x.slot(*b)
	for prev.next() != id {
		prev = x.slot(prev.next())
	}
	prev.setNext(s.next())
}

// expect adds buckets until there are enough for n blobs. Each takes over half of one chain (linear hashing), so no insert
// holds the lock for longer as the cache grows.
func (x *index) expect(n int) {
	for uint64(n) > maxChain*x.buckets {
		if x.buckets%blockLen == 0 {
			x.blocks = append(x.blocks, new([blockLen]evict.ID))
		}
		split := x.bucketAt(x.buckets - x.half())
		id := *split
		*split = 0
		x.buckets++
		for id != 0 {
			next := x.slot(id).next()
			x.link(x.locate(id))
			id = next
		}
	}
}

// insert makes a slot live.
func (x *index) insert(seg *segment, i int, st evict.State) {
	x.live++
	x.expect(x.live)
	x.link(seg, i)
	x.setState(seg, i, st)
}

// remove makes a slot dead.
func (x *index) remove(seg *segment, i int) {
	if seg.slots[i].live() {
		x.live--
		x.unlink(seg, i)
		x.setState(seg, i, 0)
	}
	seg.slots[i].setNext(0)
	seg.dead++
}

// squeeze drops a segment's dead slots once they are a sixteenth of all. It changes the IDs of the others.
// That does not always free memory, because Go rounds a large allocation up to a multiple of 8 KiB.
func (x *index) squeeze(seg *segment) {
	if seg.dead < 8 || seg.dead*16 < len(seg.slots) {
		return
	}
	rest := make([]slot, 0, len(seg.slots)-seg.dead)
	for i := range seg.slots {
		if seg.slots[i].live() {
			x.unlink(seg, i)
		}
		if !seg.slots[i].dead() {
			rest = append(rest, seg.slots[i])
		}
	}
	seg.slots, seg.dead = rest, 0
	x.setPages(seg, len(rest))
	for i := range rest {
		if rest[i].live() {
			x.link(seg, i)
		}
	}
}

func (x *index) setState(seg *segment, i int, st evict.State) {
	s := &seg.slots[i]
	from, to := s.state().Queue(), st.Queue()
	s.setState(st)
	if from == to {
		return
	}
	seg.queued[from]--
	seg.queued[to]++
	if at, hand := (position{seg.seq, s.off()}), &seg.share().hands[to]; to != evict.Main && at.before(*hand) {
		*hand = at
	}
}

// segmentFrom returns the index of the first segment whose seq is at least the given one.
func (x *index) segmentFrom(seq uint64) int {
	i, _ := slices.BinarySearchFunc(x.segments, seq, func(s *segment, seq uint64) int { return cmp.Compare(s.seq, seq) })
	return i
}

// advance moves a queue's hand to its next blob, if there is one at or after the hand.
func (x *share) advance(q evict.Queue) (evict.ID, bool) {
	hand := &x.hands[q]
	for _, seg := range x.segments[x.segmentFrom(hand.seq):] {
		if seg.queued[q] == 0 || seg.share() != x {
			continue
		}
		i := 0
		if seg.seq == hand.seq {
			i, _ = slotFrom(seg.slots, hand.off)
		}
		for ; i < len(seg.slots); i++ {
			if seg.slots[i].state().Queue() == q {
				*hand = position{seg.seq, seg.slots[i].off()}
				return seg.id(i), true
			}
		}
	}
	return 0, false
}

// slotFrom returns the index of the first slot at or after an offset, and whether it is exactly there.
func slotFrom(slots []slot, off int64) (int, bool) {
	return slices.BinarySearchFunc(slots, off, func(s slot, off int64) int { return cmp.Compare(s.off(), off) })
}

// Oldest implements evict.Table.
func (x *share) Oldest(q evict.Queue) (evict.ID, bool) { return x.advance(q) }

// Sweep implements evict.Table.
func (x *share) Sweep() (evict.ID, bool) {
	id, ok := x.advance(evict.Main)
	if !ok {
		x.hands[evict.Main] = position{}
		id, ok = x.advance(evict.Main)
	}
	x.hands[evict.Main].off++
	return id, ok
}

// Find implements evict.Table.
func (x *index) Find(key uint64) (evict.ID, bool) {
	for id := *x.bucket(key); id != 0; {
		s := x.slot(id)
		if s.key == key {
			return id, true
		}
		id = s.next()
	}
	return 0, false
}

// Blob implements evict.Table.
func (x *index) Blob(id evict.ID) evict.Blob {
	s := x.slot(id)
	return evict.Blob{Key: s.key, Size: int64(s.size()), State: s.state()}
}

// Set implements evict.Table.
func (x *index) Set(id evict.ID, st evict.State) {
	seg, i := x.locate(id)
	x.setState(seg, i, st)
}

// Age implements evict.Table.
func (x *index) Age(id evict.ID) int64 {
	seg, _ := x.locate(id)
	return x.clock - seg.born
}
