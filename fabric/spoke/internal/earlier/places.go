package earlier

import (
	"encoding/binary"
	"sync"

	"github.com/spokefs/spokefs/storage"
)

// Place is where a chunk lies in a file that has an earlier version.
type Place struct {
	Match *Match
	Off   int64
}

// maxPlaces is the size of each of the two generations of Places. It covers 70 GB of default chunks, and takes about 50 MB.
const maxPlaces = 1 << 20

// Places has the places of chunks that are about to be transferred, because a transfer knows only their refs. A wrong place costs
// only time, so a part of the digest is key enough. The zero value is ready for use, and calls may overlap.
type Places struct {
	mu           sync.Mutex // guards the fields below
	newer, older map[uint64]Place
}

func keyOf(ref storage.Ref) uint64 { return binary.LittleEndian.Uint64(ref.Sum[:]) }

// Put records the place of a chunk.
func (p *Places) Put(ref storage.Ref, at Place) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.newer) == maxPlaces {
		p.newer, p.older = nil, p.newer
	}
	if p.newer == nil {
		p.newer = map[uint64]Place{}
	}
	p.newer[keyOf(ref)] = at
}

// Take returns the place of a chunk, and forgets it.
func (p *Places) Take(ref storage.Ref) (Place, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	key := keyOf(ref)
	at, ok := p.newer[key]
	if !ok {
		at, ok = p.older[key]
	}
	delete(p.newer, key)
	delete(p.older, key)
	if len(p.newer) == 0 && len(p.older) == 0 { // a map does not shrink
		p.newer, p.older = nil, nil
	}
	return at, ok
}
