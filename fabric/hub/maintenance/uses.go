package maintenance

import (
	"encoding/binary"
	"iter"
	"maps"
	"slices"

	"github.com/spokefs/spokefs/fabric/hub/collect"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// keyUses begins the keys of spilled uses in the scratch space: a useTable, a pack's number and a run's -> its part of the use.
const keyUses = 'k'

// useTable separates the counts of tasks that run at the same time.
type useTable byte

const (
	usesOfCollection useTable = iota
	usesOfReport
	usesOfLiveFiles
	usesOfAllFiles
)

// packUses counts the blobs of each pack in bounded memory. The index is in the order of digests, so the blobs of a pack are
// spread over all of it. Each time that too many packs have been met, their counts move to the scratch space as one run.
// Nothing is read back meanwhile. A pack's use is the sum of its runs.
type packUses struct {
	recent  map[uint64]collect.Use // empty after the count if there are runs
	scratch kv.View
	table   useTable
	runs    uint32 // in the scratch space, numbered from 1; an empty run 0 marks a pack that is forgotten
}

// packsInMemory is how many packs a task keeps in memory. The default takes about 20 MB as counts, and twice that as records.
func (c *Collector) packsInMemory() int { return max(c.cfg.MaxListed/4, 1) }

// countUses counts the blobs of each pack, and those that are marked. The caller must call clear.
func (c *Collector) countUses(table useTable, m *collect.Marker, v kv.View) *packUses {
	uses := &packUses{recent: map[uint64]collect.Use{}, scratch: c.marks, table: table}
	for b, alive := range m.Index(v) {
		u := uses.recent[b.Pack]
		u.Add(b, alive)
		uses.recent[b.Pack] = u
		if len(uses.recent) > c.packsInMemory() {
			uses.spill()
		}
	}
	if uses.runs > 0 {
		uses.spill()
	}
	return uses
}

func (us *packUses) spill() {
	if us.runs == 0 {
		us.clearScratch() // a process that was killed may have left some
	}
	us.runs++
	for _, number := range slices.Sorted(maps.Keys(us.recent)) {
		u := us.recent[number]
		var value []byte
		for _, n := range []int64{int64(u.Blobs), int64(u.Live), u.BlobBytes, u.LiveBytes} {
			value = binary.AppendVarint(value, n)
		}
		us.scratch.Set(us.key(number, us.runs), value)
	}
	clear(us.recent)
}

func addRun(sum collect.Use, value []byte) collect.Use {
	next := func() int64 {
		n, size := binary.Varint(value)
		value = value[size:]
		return n
	}
	sum.Blobs += int(next())
	sum.Live += int(next())
	sum.BlobBytes += next()
	sum.LiveBytes += next()
	return sum
}

func (us *packUses) key(number uint64, run uint32) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64([]byte{keyUses, byte(us.table)}, number), run)
}

func (us *packUses) bounds() (from, to []byte) {
	return []byte{keyUses, byte(us.table)}, []byte{keyUses, byte(us.table) + 1}
}

// get returns the use of a pack, which is zero if the index has none of its blobs.
func (us *packUses) get(number uint64) (sum collect.Use) {
	if us.runs == 0 {
		return us.recent[number]
	}
	for _, value := range us.scratch.Scan(us.key(number, 0), us.key(number+1, 0)) {
		if len(value) == 0 { // forgotten
			break
		}
		sum = addRun(sum, value)
	}
	return sum
}

// forget makes get return zero for a pack.
func (us *packUses) forget(number uint64) {
	if us.runs == 0 {
		delete(us.recent, number)
		return
	}
	us.scratch.Set(us.key(number, 0), nil)
}

// numbers yields the packs that the index names, in order.
func (us *packUses) numbers() iter.Seq[uint64] {
	if us.runs == 0 {
		return slices.Values(slices.Sorted(maps.Keys(us.recent)))
	}
	return func(yield func(uint64) bool) {
		var last uint64
		first := true
		for key := range us.scratch.Scan(us.bounds()) {
			number := binary.BigEndian.Uint64(key[2:])
			if (first || number != last) && !yield(number) {
				return
			}
			first, last = false, number
		}
	}
}

// clear frees the scratch space.
func (us *packUses) clear() {
	if us.runs > 0 {
		us.clearScratch()
	}
}

func (us *packUses) clearScratch() { us.scratch.DeleteRange(us.bounds()) }

// packBatches yields the packs that wanted selects, a few at a time.
func packBatches(v kv.View, size int, wanted func(*namespace.Pack) bool) iter.Seq[[]namespace.Pack] {
	return func(yield func([]namespace.Pack) bool) {
		for next := uint64(0); ; {
			batch := firstPacks(v, next, size, wanted)
			if len(batch) == 0 || !yield(batch) || len(batch) < size {
				return
			}
			next = batch[len(batch)-1].Number + 1
		}
	}
}

// firstPacks returns up to size packs that wanted selects, from a number on.
func firstPacks(v kv.View, from uint64, size int, wanted func(*namespace.Pack) bool) (packs []namespace.Pack) {
	for p := range namespace.PacksFrom(v, from) {
		if wanted(&p) {
			packs = append(packs, p)
		}
		if len(packs) == size {
			break
		}
	}
	return packs
}

func inState(state namespace.PackState) func(*namespace.Pack) bool {
	return func(p *namespace.Pack) bool { return p.State == state }
}
