package hub

import (
	"context"
	"errors"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// Log puts the commands of one namespace into one durable order.
type Log interface {
	// Propose returns the result of cmd once it is applied at this node. Unknown means that it may or may not be
	// applied, and the same bytes should be sent again. Unavailable means that it was not proposed. It does not retain
	// cmd.
	Propose(ctx context.Context, cmd []byte) (result []byte, err error)
	// Barrier returns once an entry that was proposed after the call has been applied at this node. One entry serves
	// all waiters.
	Barrier(ctx context.Context) error
	// Leading returns the term, whether this node leads it, and a channel that is closed when either changes.
	Leading() (t fabric.Term, ours bool, changed <-chan struct{})
}

// retryPause is the wait before a proposal with an unknown outcome is sent again.
const retryPause = 10 * time.Millisecond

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
		take := func(a barrierRequest) { waiting, buckets = append(waiting, a), buckets+len(a.interest.Buckets) }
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

// commit proposes a command until its outcome is known. If ctx ends first it returns Unavailable, and the command may
// still be applied.
func commit(ctx context.Context, log Log, c *namespace.Command) (namespace.Result, error) {
	cmd := namespace.AppendCommand(nil, c)
	if len(cmd) > namespace.MaxCommand {
		return namespace.Result{}, fabric.TooBig
	}
	for {
		p, err := log.Propose(ctx, cmd)
		if err == nil {
			res, err := namespace.DecodeResult(p)
			if err != nil {
				return res, &fabric.Error{Op: "result", Code: fabric.Internal, Err: err}
			}
			return res, nil
		}
		if !errors.Is(err, fabric.Unknown) {
			return namespace.Result{}, &fabric.Error{Op: "propose", Code: fabric.Unavailable, Err: err}
		}
		select {
		case <-ctx.Done():
			return namespace.Result{}, &fabric.Error{Op: "propose", Code: fabric.Unavailable, Err: err}
		case <-time.After(retryPause):
		}
	}
}

// proposeOps commits a command of the hub itself and returns the results of its ops.
func proposeOps(ctx context.Context, log Log, wall time.Time, ops ...namespace.Op) ([]namespace.OpResult, error) {
	res, err := commit(ctx, log, &namespace.Command{Wall: fabric.Time(wall.UnixNano()), Ops: ops})
	if err != nil {
		return nil, err
	}
	if res.Verdict != namespace.Applied || len(res.Ops) != len(ops) {
		return nil, &fabric.Error{Op: "command", Code: fabric.Internal}
	}
	return res.Ops, nil
}

func (n *Namespace) propose(ctx context.Context, ops ...namespace.Op) ([]namespace.OpResult, error) {
	return proposeOps(ctx, n.deps.Log, n.deps.Wall(), ops...)
}
