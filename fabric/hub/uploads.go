package hub

import (
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// uploads sees whether the bucket takes what nodes send: while it does not, nobody can flush, and
// recalls of W have more time.
type uploads struct {
	mu    sync.Mutex // guards the fields below
	under int
	since fabric.Instant // some have been in progress, and none has ended well
}

// stallAfter is how long uploads may be in progress without one that ends well: the largest takes a
// second where a bucket does 10 MB/s.
const stallAfter = 3 * time.Second

// begin counts an upload; end says how it ended.
func (u *uploads) begin(now fabric.Instant) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.under == 0 && u.since == 0 {
		u.since = now
	}
	u.under++
}

// end keeps since where an upload failed: the node is about to try it again.
func (u *uploads) end(ok bool, now fabric.Instant) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.under--
	switch {
	case !ok:
	case u.under == 0:
		u.since = 0
	default:
		u.since = now
	}
}

func (u *uploads) stalled(now fabric.Instant) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.since != 0 && now >= u.since.Add(stallAfter)
}
