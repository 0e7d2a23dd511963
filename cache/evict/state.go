// Package evict decides which blob leaves a full cache. It does no I/O and reads no clock.
//
// Blobs leave in this order:
//
//  1. Released blobs, oldest release first.
//  2. Unprotected blobs, by a variant of S3-FIFO. A new blob is on probation and moves to the main
//     queue only if it is read again, so a scan displaces nothing but other new blobs. A blob fetched
//     ahead of its reader waits in a queue of its own until it has been read.
//  3. Blobs with a score, lowest score first.
//
// Pinned blobs never leave.
//
// The policy keeps no list of blobs. The cache stores one State byte per blob and exposes its blobs
// as a Table, which is what lets ten million blobs fit in 200 MB.
package evict

// Queue is a group of blobs that the policy treats alike.
type Queue uint8

// The queues.
const (
	None      Queue = iota // not cached, or pinned
	Released               // given up by whoever kept it
	Probation              // read at most once
	Ahead                  // fetched ahead and not yet read to its end
	Main                   // read more than once
	firstKept              // score 1; higher scores follow

	// Queues is the number of queues.
	Queues = int(firstKept) + MaxScore
)

// MaxScore is the highest score that the policy tells apart. Higher scores count as MaxScore.
const MaxScore = 3

// State is what the policy knows about one blob. The zero State belongs to no cached blob.
type State uint8

const (
	queueMask State = 0b111
	pinned    State = 1 << 3
	unread    State = 1 << 4 // fetched ahead, and no byte has been read
	seen      State = 1 << 5 // read before, so the next pass over it is reuse
	usesShift       = 6      // two bits count recent reuse
	maxUses         = 3

	// written marks a blob that its site has written. No other blob is both unread and used.
	written = unread | 1<<usesShift
)

// Queue returns the queue from which the blob can be evicted, or None if it is pinned.
func (s State) Queue() Queue {
	if s.Pinned() {
		return None
	}
	return s.home()
}

// Pinned reports whether the blob is pinned.
func (s State) Pinned() bool { return s&pinned != 0 }

// Unread reports whether the blob was fetched ahead and has not been read since.
func (s State) Unread() bool { return s&written == unread }

// Written reports whether MarkWritten was called for the blob.
func (s State) Written() bool { return s&written == written }

// Wanted reports whether the blob has been read or fetched for a reader, and is neither written nor released.
func (s State) Wanted() bool { return s&(seen|unread) != 0 && !s.Written() && s.home() != Released }

// Score returns the blob's score, or 0 if it is unprotected.
func (s State) Score() uint32 {
	if s.home() < firstKept {
		return 0
	}
	return uint32(s.home()-firstKept) + 1
}

// home is the blob's queue, disregarding a pin.
func (s State) home() Queue { return Queue(s & queueMask) }

func (s State) in(q Queue) State { return s&^queueMask | State(q) }

func (s State) uses() int {
	if s.Written() {
		return 0
	}
	return int(s >> usesShift)
}

func (s State) withUses(n int) State {
	if s.Written() {
		return s
	}
	return s&(1<<usesShift-1) | State(min(n, maxUses))<<usesShift
}

// unprotected returns s in the queue that its history calls for.
func (s State) unprotected() State {
	switch {
	case s.uses() > 0:
		return s.in(Main)
	case s.Unread():
		return s.in(Ahead)
	}
	return s.in(Probation)
}

// Blob describes a cached blob to the policy.
type Blob struct {
	Key   uint64 // a hash of the blob's name
	Size  int64
	State State
}

// ID identifies a blob in a Table for the duration of one call to the policy.
type ID uint32

// Table is the cache's index as the policy sees it.
type Table interface {
	// Oldest returns the blob of a queue that was written first.
	Oldest(q Queue) (ID, bool)
	// Sweep returns the next blob of the Main queue. It starts over after the last one.
	Sweep() (ID, bool)
	// Find returns the blob with a key.
	Find(key uint64) (ID, bool)
	// Blob describes a blob.
	Blob(id ID) Blob
	// Set stores a blob's new state.
	Set(id ID, s State)
	// Age returns how many bytes the cache has admitted since it wrote the blob.
	Age(id ID) int64
}
