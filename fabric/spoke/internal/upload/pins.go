package upload

import (
	"sync/atomic"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/storage"
)

// The hub pins an uploaded root for one session, and the first publish of that root ends the pin. So the hub refuses a
// publish if the session has changed since the upload, or if another file with the same content was published first.

// maxRefusals limits the refusals in a row that no other publish of the same root explains.
const maxRefusals = 10

// publishedRoots has recently published roots, by the first byte of their digests. Each publish stores a new pointer.
type publishedRoots [256]atomic.Pointer[storage.Ref]

// PinRetry decides whether one publish or clone is repeated, with a new upload that pins its root again.
type PinRetry struct {
	published *publishedRoots
	winner    *storage.Ref // the publish that explained an earlier refusal
	refusals  int          // in a row, that no other publish explains
}

// NewPinRetry returns the PinRetry for a new publish or clone.
func (u *Uploader) NewPinRetry() *PinRetry { return &PinRetry{published: &u.published} }

// NoteOutcome records the outcome of a try, and reports whether to upload and try again. It needs successes too, because they
// explain the refusals of other publishes.
func (r *PinRetry) NoteOutcome(root storage.Ref, code fabric.Code) (tryAgain bool) {
	if root.IsZero() {
		return false
	}
	slot := &r.published[root.Sum[0]]
	if code == fabric.OK {
		slot.Store(&root)
	}
	if code != fabric.Invalid {
		return false
	}
	last := slot.Load()
	anotherTookThePin := last != nil && last != r.winner && *last == root
	if anotherTookThePin {
		r.winner = last
		r.refusals = 0
		return true
	}
	r.refusals++
	return r.refusals < maxRefusals
}
