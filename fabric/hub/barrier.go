package hub

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/internal/group"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// barrierRequest waits for an entry that is proposed after it arrives.
type barrierRequest struct {
	done chan error
	// interest is logged in that entry, unless it names no inode groups.
	interest namespace.AddInterest
}

// maxInterest limits the inode groups in one entry, which keeps it far below MaxCommand.
const maxInterest = 64 << 10

// runBarriers runs one barrier at a time, for all requests that arrived during the previous one.
func (n *Namespace) runBarriers(ctx context.Context) {
	for {
		var waiting []barrierRequest
		buckets := 0
		take := func(a barrierRequest) {
			waiting = append(waiting, a)
			buckets += len(a.interest.Buckets)
		}
		select {
		case <-ctx.Done():
			return
		case a := <-n.barrierRequests:
			take(a)
		}
		for more := true; more && buckets < maxInterest && len(waiting) < namespace.MaxOps; {
			select {
			case a := <-n.barrierRequests:
				take(a)
			default:
				more = false
			}
		}
		err := n.proposeBarrier(ctx, waiting)
		n.mu.Lock()
		n.counts.Barriers++
		n.mu.Unlock()
		for _, a := range waiting {
			a.done <- err
		}
	}
}

// proposeBarrier proposes one entry for all waiters: a plain barrier, or a command if there is interest to log.
func (n *Namespace) proposeBarrier(ctx context.Context, waiting []barrierRequest) error {
	var ops []namespace.Op
	for i := range waiting {
		if o := &waiting[i].interest; len(o.Buckets) > 0 {
			ops = append(ops, o)
		}
	}
	if len(ops) == 0 {
		return n.deps.Log.Barrier(ctx)
	}
	if _, err := n.propose(ctx, ops...); err != nil { // interest of an ended session is ignored
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, o := range ops {
		n.stepLocked(rights.Interested(*o.(*namespace.AddInterest)))
	}
	return nil
}

// barrier returns once an entry proposed after the call has been applied.
func (n *Namespace) barrier(ctx context.Context, interest namespace.AddInterest) error {
	a := barrierRequest{make(chan error, 1), interest}
	select {
	case n.barrierRequests <- a:
	case <-ctx.Done():
		return fabric.Canceled
	}
	select {
	case err := <-a.done:
		if err != nil {
			return &fabric.Error{Op: "barrier", Code: fabric.Unavailable, Err: err}
		}
		return nil
	case <-ctx.Done():
		return fabric.Canceled
	}
}

// confirmTerm waits for a barrier and returns an error unless term has lasted until then.
func (n *Namespace) confirmTerm(ctx context.Context, term fabric.Term) error {
	if err := n.barrier(ctx, namespace.AddInterest{}); err != nil {
		return err
	}
	return n.checkTerm(term)
}

func (n *Namespace) checkTerm(term fabric.Term) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.term != term {
		return fabric.Unavailable
	}
	return nil
}

func (n *Namespace) propose(ctx context.Context, ops ...namespace.Op) ([]namespace.OpResult, error) {
	return group.Propose(ctx, n.deps.Log, n.deps.Wall(), ops...)
}
