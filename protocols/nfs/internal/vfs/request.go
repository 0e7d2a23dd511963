package vfs

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/observe"
	"github.com/spokefs/spokefs/protocols/nfs/internal/rpc"
)

// Request is an RPC call, with what it has done in the file system.
type Request struct {
	*rpc.Request
	NonIdempotent bool          // a retransmission must not take effect again
	Portal        fabric.Portal // of the last handle that was resolved, if any
	Ino           fabric.Ino    // likewise
	Written       int           // bytes, by a WRITE
	Err           error         // why the call failed

	groups []uint32 // of the objects that it names, for a caller with too many
	onRoot bool     // Ino is the root of Portal
}

// Result describes the call for metrics.
func (r *Request) Result(outcome observe.Outcome) observe.Result {
	result := observe.Result{Outcome: outcome, Bytes: int64(r.DataLen() + r.Written), Ino: r.Ino, Err: r.Err}
	if r.Portal != nil {
		result.Portal = r.Portal.Name()
	}
	return result
}

// NewProgram returns an RPC program whose versions low to high are served by answer.
func NewProgram(low, high uint32, answer func(context.Context, *Request) uint32) rpc.Program {
	return rpc.Program{Low: low, High: high, Call: func(ctx context.Context, r *rpc.Request) uint32 {
		return answer(ctx, &Request{Request: r})
	}}
}
