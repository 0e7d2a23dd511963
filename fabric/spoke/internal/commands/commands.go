// Package commands runs a change at the hub, and brings the rest of the node up to date with its result.
//
// The invariant: when a change returns, the node's other observers have dropped what it has changed. That also happens for a change
// that takes effect after its caller has given up.
package commands

import (
	"context"
	"errors"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/journaling"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/fabric/spoke/internal/observers"
	"github.com/spokefs/spokefs/fabric/spoke/internal/orphans"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
)

// Hub is what this package needs of remote.Client.
type Hub interface {
	Submit(context.Context, *remote.Requester, []namespace.Op, func([]namespace.OpResult)) ([]namespace.OpResult, bool, error)
	RequesterOf(context.Context) *remote.Requester
}

// Runner runs the changes of one namespace. It has no state of its own.
type Runner struct {
	*env.Env
	Meta      *meta.Cache
	Journal   *journaling.Journal
	Observers *observers.Set
	Hub       Hub
	Orphans   *orphans.Releaser
}

// Run sends one op and returns its result, with the result's code as the error. When it returns, the node's other
// observers have dropped what the op changed. Unknown means that the op may still take effect. group is its Ordered or Follows, if any,
// or further ops on the same inode, whose results are dropped.
func (rn *Runner) Run(
	ctx context.Context, op namespace.Op, skip fabric.Watcher, group ...namespace.Op,
) (namespace.OpResult, error) {
	if err := rn.Meta.AwaitLease(ctx); err != nil {
		return namespace.OpResult{}, err
	}
	finishLate := func(res []namespace.OpResult) {
		rn.FinishOp(rn.Ctx, op, &res[0], 0) // the caller's own front end has not seen the result either
	}
	ops := append([]namespace.Op{op}, group...)
	res, pending, err := rn.Hub.Submit(ctx, rn.Hub.RequesterOf(ctx), ops, finishLate)
	// A change of names must wait for its turn again, which is the caller's task.
	for errors.Is(err, remote.ErrUnsent) && len(namespace.FootprintOf(op).Entries) == 0 && rn.Ended() == nil {
		res, pending, err = rn.Hub.Submit(ctx, rn.Hub.RequesterOf(ctx), ops, finishLate)
	}
	if pending {
		err = env.InDoubt(err)
	}
	if err != nil {
		return namespace.OpResult{}, err
	}
	return res[0], rn.FinishOp(ctx, op, &res[0], skip)
}

// RunAll sends ops that are independent of each other and of their caller's earlier changes as one command, and returns all
// their results.
func (rn *Runner) RunAll(ctx context.Context, ops []namespace.Op, skip fabric.Watcher) ([]namespace.OpResult, error) {
	finish := func(ctx context.Context, res []namespace.OpResult, skip fabric.Watcher) {
		for i := range res {
			rn.FinishOp(ctx, ops[i], &res[i], skip) // the result has the code
		}
	}
	for {
		if err := rn.Meta.AwaitLease(ctx); err != nil {
			return nil, err
		}
		res, pending, err := rn.Hub.Submit(ctx, rn.Hub.RequesterOf(ctx), ops, func(res []namespace.OpResult) { finish(rn.Ctx, res, 0) })
		switch {
		case errors.Is(err, remote.ErrUnsent) && rn.Ended() == nil:
		case pending:
			return nil, env.InDoubt(err)
		case err != nil:
			return nil, err
		default:
			finish(ctx, res, skip)
			return res, nil
		}
	}
}

// FinishOp updates the journal and the observers once an op's result is in the cache. It returns the result's code as
// the error.
func (rn *Runner) FinishOp(ctx context.Context, op namespace.Op, r *namespace.OpResult, skip fabric.Watcher) error {
	rn.Conclude(r)
	if r.Code != fabric.OK {
		return r.Code
	}
	rn.Observers.InvalidateOp(ctx, op, r, skip)
	return nil
}

// Conclude is the part of FinishOp that may be repeated.
func (rn *Runner) Conclude(r *namespace.OpResult) {
	after := rn.Meta.Conclude(r)
	rn.Journal.NoteVersions(after.Versions)
	rn.Orphans.Release(after.Orphan)
}
