package remote

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/internal/retry"
)

// A change whose caller has gone neither starts nor is sent again. The caller may have repeated it at another node and
// made further changes, which a late first attempt would undo. See "Abandoned requests" in docs/consistency.md.

// errAbandoned means that a change has not happened and will not. A client that is still there can send it again.
var errAbandoned error = &fabric.Error{Op: "change", Code: fabric.Unavailable, Err: errors.New("the client may have given up")}

// clientGone reports whether a client has left or may have. waiting may be nil.
func (cl *Client) clientGone(waiting caller.Waiting) bool {
	return waiting != nil && !waiting(cl.Meta.Contact().SinceOutage)
}

// CheckWanted refuses a local change whose caller has gone. Call it after the change's last wait.
func (cl *Client) CheckWanted(ctx context.Context) error {
	if ctx.Err() != nil {
		return env.ContextError(ctx)
	}
	if cl.clientGone(caller.WaitingOf(ctx)) {
		return errAbandoned
	}
	return nil
}

// Requester is the caller that waits for a command. Unlike the caller's context, it may be used after the call has
// returned. A nil requester is the node itself, which never gives up.
type Requester struct {
	client  *Client
	waiting caller.Waiting
	left    atomic.Bool
}

// RequesterOf returns the maker of a call.
func (cl *Client) RequesterOf(ctx context.Context) *Requester {
	return &Requester{client: cl, waiting: caller.WaitingOf(ctx)}
}

// Leave records that the caller no longer waits.
func (r *Requester) Leave() {
	if r != nil {
		r.left.Store(true)
	}
}

// gone reports whether the command is abandoned. That is final.
func (r *Requester) gone() bool {
	if r == nil {
		return false
	}
	if !r.left.Load() && r.client.clientGone(r.waiting) {
		r.Leave()
	}
	return r.left.Load()
}

// requesterCheckEvery is how often a command that waits for a connection or a reply looks at its requester.
const requesterCheckEvery = 250 * time.Millisecond

// watch calls interrupt if the requester goes before stop is called.
func (r *Requester) watch(interrupt func()) (stop func()) {
	if r == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	first := time.AfterFunc(requesterCheckEvery, func() {
		for !r.gone() {
			if !retry.Sleep(ctx, requesterCheckEvery) {
				return
			}
		}
		interrupt()
	})
	return func() {
		first.Stop()
		cancel()
	}
}

// withdrawal returns the op that takes the place and the sequence number of an abandoned change. It changes nothing, and
// always fails. The hub applies whichever of the two it gets first, and answers the other with the same result.
func withdrawal() []namespace.Op { return []namespace.Op{&namespace.NextCookie{}} }
