package startlist

import (
	"hash/maphash"
	"slices"
)

// Key stands for a step in any list of this process. The steps in one Region of a large file share a key, because page faults
// differ a little from run to run. Their key includes the file's size, since its ranges say nothing about another version.
type Key uint64

// The lowest bits of a Key are zero, and an Index has the step's place there.
const placeMask = 1<<16 - 1

// seed keeps others from choosing names whose keys collide.
var seed = maphash.MakeSeed()

// Keys returns the key of each step.
func (l *List) Keys() []Key {
	type path struct {
		dir  uint64
		name string
	}
	paths := make([]uint64, len(l.Names))
	for i := 1; i < len(paths); i++ {
		paths[i] = maphash.Comparable(seed, path{paths[l.Names[i].Dir], l.Names[i].Name})
	}
	keys := make([]Key, len(l.Steps))
	for i, s := range l.Steps {
		hash := paths[s.Name]
		if size := l.Names[s.Name].Size; size > Region {
			hash = maphash.Comparable(seed, [...]uint64{hash, uint64(size), uint64(s.Off / Region)})
		}
		keys[i] = Key(hash &^ placeMask)
	}
	return keys
}

// Index finds the steps of a list by their keys. It takes 8 bytes for each.
type Index []uint64

// Index returns the index of a list.
func (l *List) Index() Index {
	index := make(Index, len(l.Steps))
	for place, key := range l.Keys() {
		index[place] = uint64(key) | uint64(place)
	}
	slices.Sort(index)
	return index
}

// Find returns the first place from a given one on whose step has a key, or -1.
func (x Index) Find(key Key, from int) int {
	i, _ := slices.BinarySearch(x, uint64(key)|uint64(max(from, 0)))
	if i == len(x) || Key(x[i]&^placeMask) != key {
		return -1
	}
	return int(x[i] & placeMask)
}

// Covers reports whether a list can stand in for another: it lacks hardly any of the other's steps, and is not much longer.
// A copy of a whole tree has all steps of the jobs that run from there, and yet is of no use to them.
func (x Index) Covers(other Index) bool {
	const maxMissing = 8
	if 3*len(x) > 4*len(other) {
		return false
	}
	allowed := min(maxMissing, len(other)/16)
	for _, entry := range other {
		if x.Find(Key(entry&^placeMask), 0) >= 0 {
			continue
		}
		if allowed--; allowed < 0 {
			return false
		}
	}
	return true
}
