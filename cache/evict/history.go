package evict

import (
	"math/bits"
	"slices"
)

// spread mixes a key so that all of its bits affect the high bits of the result.
func spread(key uint64) uint64 { return (key ^ key>>32) * 0x9e3779b97f4a7c15 }

// passes tracks how much of each recently read blob has been read, to tell the pieces of one pass from
// a second pass. A blob that has dropped out of the table begins a new pass.
type passes [1 << passBits]struct {
	key  uint64
	read int64
}

const passBits = 12

// pass describes one read.
type pass struct {
	began     bool // the blob was not read recently
	continued bool // an earlier read left the pass unfinished
	complete  bool // as many bytes as the blob has were read
	repeated  bool // a second pass is well under way
}

func (t *passes) add(key uint64, size, n int64) pass {
	e := &t[spread(key)>>(64-passBits)]
	p := pass{began: e.key != key}
	if p.began {
		e.key, e.read = key, 0
	}
	p.continued = !p.began && e.read < size
	e.read += n
	p.complete = e.read >= size
	// The margin allows for a reader that looks at a header before it reads the whole file.
	p.repeated = e.read > size+size/2
	if p.repeated {
		e.read -= size
	}
	return p
}

// ghosts remembers blobs that left probation, so that one that comes back soon counts as reused. Each
// key has one place, and a newer ghost overwrites an older one.
type ghosts struct{ tags []uint16 }

const minGhosts, maxGhosts = 1 << 6, 1 << 20

func (g *ghosts) place(key uint64) (*uint16, uint16) {
	h := spread(key)
	i, _ := bits.Mul64(h, uint64(len(g.tags)))
	return &g.tags[i], uint16(h>>16) | 1
}

// add remembers a key. The table holds about as many ghosts as the cache has blobs.
func (g *ghosts) add(key uint64, blobs int) {
	if want := min(max(blobs, minGhosts), maxGhosts); want > 2*len(g.tags) || want < len(g.tags)/4 {
		g.tags = make([]uint16, want)
	}
	at, tag := g.place(key)
	*at = tag
}

// take reports whether the key is a ghost, and forgets it.
func (g *ghosts) take(key uint64) bool {
	if len(g.tags) == 0 {
		return false
	}
	at, tag := g.place(key)
	if *at != tag {
		return false
	}
	*at = 0
	return true
}

// releaseOrder is the released blobs in the order of their release.
type releaseOrder struct {
	queue   []release         // includes entries that were removed or superseded
	current map[uint64]uint32 // by key, the serial of its valid entry
	serial  uint32
}

type release struct {
	key    uint64
	serial uint32
}

// maxReleases bounds the memory. Further blobs leave after these, in the order they were written.
const maxReleases = 1 << 18

func (o *releaseOrder) add(key uint64) {
	if len(o.current) >= maxReleases {
		return
	}
	if o.current == nil {
		o.current = map[uint64]uint32{}
	}
	if len(o.queue) > 2*len(o.current)+1024 {
		o.queue = slices.DeleteFunc(o.queue, o.stale)
	}
	o.serial++
	o.current[key] = o.serial
	o.queue = append(o.queue, release{key, o.serial})
}

func (o *releaseOrder) remove(key uint64) { delete(o.current, key) }

func (o *releaseOrder) stale(r release) bool {
	serial, ok := o.current[r.key]
	return !ok || serial != r.serial
}

func (o *releaseOrder) oldest() (uint64, bool) {
	for ; len(o.queue) > 0; o.queue = o.queue[1:] {
		if !o.stale(o.queue[0]) {
			return o.queue[0].key, true
		}
	}
	return 0, false
}
