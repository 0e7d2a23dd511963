package earlier

import (
	"encoding/binary"
	"sync"

	"github.com/spokefs/spokefs/internal/recent"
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
	mu    sync.Mutex // guards byKey
	byKey recent.Map[uint64, Place]
}

func keyOf(ref storage.Ref) uint64 { return binary.LittleEndian.Uint64(ref.Sum[:]) }

// Put records the place of a chunk.
func (p *Places) Put(ref storage.Ref, at Place) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.byKey.Limit = maxPlaces
	p.byKey.Put(keyOf(ref), at)
}

// Take returns the place of a chunk, and forgets it.
func (p *Places) Take(ref storage.Ref) (Place, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	at := p.byKey.Take(keyOf(ref))
	return at, at.Match != nil
}
