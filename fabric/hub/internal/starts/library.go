// Package starts keeps the start lists of one namespace at the hub, and finds the one that a job follows. It makes only
// decisions: the caller has the lock, the clock and the disk.
//
// The invariant: an answer tells nothing of a file that the asking user could not find and read by itself.
package starts

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/spokefs/spokefs/fabric/startlist"
)

const (
	// MaxBytes bounds the memory of a Library, and MaxLists its lists.
	MaxBytes, MaxLists = 16 << 20, 1024
	// nearby is within how many steps of its latest read a job's other recent reads count as a match.
	nearby = 64
	// maxPlaces is how often a list is compared with a query whose latest read it has several times.
	maxPlaces = 32
)

// Library is the lists of a namespace. The zero value is empty. It stays within MaxBytes and MaxLists, and no list in it covers
// another.
type Library struct {
	lists []*Stored // the oldest first
	clock uint64    // counts uses
}

// Stored is a list in a Library.
type Stored struct {
	id    uint64 // from the digest of data; never 0
	spoke string // that has sent it
	data  []byte // the encoded list
	index startlist.Index
	used  uint64 // the Library's clock at the last use; no other field changes
}

// Prepare returns a spoke's list in the form in which it is kept. That takes a while, and needs no Library.
func Prepare(spoke string, l *startlist.List) *Stored {
	data := slices.Clone(l.Encode()) // without spare capacity
	sum := sha256.Sum256(data)
	return &Stored{id: binary.BigEndian.Uint64(sum[:]) | 1, spoke: spoke, data: data, index: l.Index()}
}

func (s *Stored) bytes() int {
	const overhead = 128
	return overhead + len(s.spoke) + cap(s.data) + 8*cap(s.index)
}

// Add keeps a list in place of those that it covers. It reports false if the library has one that covers it.
func (lib *Library) Add(s *Stored) bool {
	if i := slices.IndexFunc(lib.lists, func(old *Stored) bool { return old.index.Covers(s.index) }); i >= 0 {
		lib.Use(lib.lists[i])
		return false
	}
	lib.Use(s)
	lib.lists = append(slices.DeleteFunc(lib.lists, func(old *Stored) bool { return s.index.Covers(old.index) }), s)
	for lib.Bytes() > MaxBytes || len(lib.lists) > MaxLists {
		lib.evict()
	}
	return true
}

// Use records that a list has helped a job.
func (lib *Library) Use(s *Stored) {
	lib.clock++
	s.used = lib.clock
}

// Bytes returns the memory that the lists take.
func (lib *Library) Bytes() (n int) {
	for _, s := range lib.lists {
		n += s.bytes()
	}
	return n
}

// evict forgets the least recently used list of the spoke that has the largest share, so that no spoke can displace all others.
func (lib *Library) evict() {
	shares := map[string]int{}
	for _, s := range lib.lists {
		shares[s.spoke] += max(s.bytes(), MaxBytes/MaxLists)
	}
	victim := slices.MinFunc(lib.lists, func(a, b *Stored) int {
		return cmp.Or(cmp.Compare(shares[b.spoke], shares[a.spoke]), cmp.Compare(a.used, b.used))
	})
	lib.lists = slices.DeleteFunc(lib.lists, func(s *Stored) bool { return s == victim })
}

// Match is a list, and the place in it of a job's latest read.
type Match struct {
	*Stored
	place int
}

// Find returns the list that has the last of a job's reads, and most of the others nearby. Among equals it takes the newest.
// One read alone is no evidence, so ok is false unless a second one matches.
func (lib *Library) Find(q *startlist.Query, reads []startlist.Key) (best Match, ok bool) {
	if len(reads) == 0 {
		return best, false
	}
	latest, most := reads[len(reads)-1], 0
	for _, s := range slices.Backward(lib.lists) {
		if slices.Contains(q.Known, s.id) || int64(len(s.data)) > q.MaxBytes {
			continue
		}
		place := -1
		for range maxPlaces {
			place = s.index.Find(latest, place+1)
			if place < 0 {
				break
			}
			if n := s.countNear(place, latest, reads); n > most {
				best, most = Match{s, place}, n
			}
		}
	}
	return best, most > 0
}

// countNear returns how many of the reads, other than those like the latest, the list has near a place.
func (s *Stored) countNear(place int, latest startlist.Key, reads []startlist.Key) (n int) {
	for _, key := range reads {
		if at := s.index.Find(key, place-nearby); key != latest && at >= 0 && at <= place+nearby {
			n++
		}
	}
	return n
}
