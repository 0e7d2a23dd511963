// Package group has what the hub and its maintenance share: the interfaces of a namespace's Raft group, and the ways to
// propose commands to it.
package group

import (
	"context"
	"errors"
	"iter"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/pack"
	"github.com/spokefs/spokefs/storage/transfer"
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

// State is the namespace's committed state at this node.
type State interface {
	// View returns a consistent view, which must not be written. done releases it.
	View() (v kv.View, done func())
}

// Packs stores the namespace's blobs and finds them through the same state. *pack.Store implements it.
type Packs interface {
	Fetch(ctx context.Context, how transfer.Request, refs []storage.Ref) iter.Seq2[storage.Blob, error]
	FetchRange(ctx context.Context, how transfer.Request, root storage.Ref, off, n int64) iter.Seq2[storage.Blob, error]
	// PutFor stores blobs on behalf of a session, which gets their pins. owned is as in transfer.Blobs.
	PutFor(ctx context.Context, c storage.Class, owner pack.Owner, blobs []storage.Blob, owned ...*[]byte) error
}

// retryPause is the wait before a proposal with an unknown outcome is sent again.
const retryPause = 10 * time.Millisecond

// Commit proposes a command until its outcome is known. If ctx ends first it returns Unavailable, and the command may
// still be applied. A command that does not decode is not proposed, and gets TooBig or Invalid.
func Commit(ctx context.Context, log Log, c *namespace.Command) (namespace.Result, error) {
	cmd := namespace.AppendCommand(nil, c)
	if _, err := namespace.DecodeCommand(cmd); err != nil { // in the log, it could stop every node
		return namespace.Result{}, fabric.CodeOf(err)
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
		if !retry.Sleep(ctx, retryPause) {
			return namespace.Result{}, &fabric.Error{Op: "propose", Code: fabric.Unavailable, Err: err}
		}
	}
}

// Propose commits a command of the hub itself and returns the results of its ops.
func Propose(ctx context.Context, log Log, wall time.Time, ops ...namespace.Op) ([]namespace.OpResult, error) {
	res, err := Commit(ctx, log, &namespace.Command{Wall: fabric.Time(wall.UnixNano()), Ops: ops})
	if err != nil {
		return nil, err
	}
	if res.Verdict != namespace.Applied || len(res.Ops) != len(ops) {
		return nil, &fabric.Error{Op: "command", Code: fabric.Internal}
	}
	return res.Ops, nil
}

// InBadPack reports whether a blob is indexed in a pack that is missing or damaged.
func InBadPack(v kv.View, r storage.Ref) bool {
	l, _ := namespace.Locate(v, r)
	if !l.Gone {
		return false
	}
	p, _ := namespace.FindPack(v, l.Key)
	return p.State == namespace.PackBad
}

// Unhealed returns those of refs that are in bad packs.
func Unhealed(s State, refs []storage.Ref) []storage.Ref {
	v, done := s.View()
	defer done()
	return slices.DeleteFunc(slices.Clone(refs), func(r storage.Ref) bool { return !InBadPack(v, r) })
}
