package fuse

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// appendOrder keeps the parts of one append in order. The kernel cuts a large asynchronous write into requests that run at
// the same time. Their offsets start at the size that the kernel knows, which may be out of date, so they tell only the order.
type appendOrder struct {
	mu      sync.Mutex    // guards the fields below
	next    int64         // the kernel's offset after the last part
	pending []int64       // the offsets of the parts that wait or are being written
	changed chan struct{} // closed when a part ends; nil unless one waits
}

// missingPartWait is how long a part beyond the end of the file waits for earlier ones. None comes if another site has
// shortened the file.
const missingPartWait = time.Second

// append appends the part that the kernel expects at off.
func (a *appendOrder) append(ctx context.Context, file fabric.File, off int64, data []byte) error {
	follows := a.begin(off)
	defer a.end(off, len(data))
	mayBeFirst := follows
	if !follows {
		attr, err := file.Stat(ctx)
		if err != nil {
			return err
		}
		mayBeFirst = off <= attr.Size
	}
	a.awaitTurn(off, mayBeFirst)
	_, _, err := file.Append(ctx, data)
	return err
}

// begin registers a part, and reports whether it follows the last one.
func (a *appendOrder) begin(off int64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.pending = append(a.pending, off)
	return off == a.next
}

func (a *appendOrder) awaitTurn(off int64, mayBeFirst bool) {
	var timeout <-chan time.Time
	if !mayBeFirst {
		timeout = time.After(missingPartWait)
	}
	for {
		changed := a.mustWait(off, mayBeFirst)
		if changed == nil {
			return
		}
		select {
		case <-changed:
		case <-timeout:
			mayBeFirst = true
		}
	}
}

// mustWait returns nil if it is the part's turn, and otherwise a channel that is closed when that may have changed.
func (a *appendOrder) mustWait(off int64, mayBeFirst bool) <-chan struct{} {
	a.mu.Lock()
	defer a.mu.Unlock()
	if off == slices.Min(a.pending) && (mayBeFirst || off == a.next) {
		return nil
	}
	if a.changed == nil {
		a.changed = make(chan struct{})
	}
	return a.changed
}

func (a *appendOrder) end(off int64, size int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	i := slices.Index(a.pending, off)
	a.pending = slices.Delete(a.pending, i, i+1)
	a.next = off + int64(size)
	if a.changed != nil {
		close(a.changed)
		a.changed = nil
	}
}
