package changes

import (
	"cmp"
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
)

// deferOp defers a change that has reached the step meta.Defer, and returns once it is as durable as its caller requires.
func (d *Sender) deferOp(ctx context.Context, change *meta.Change) (namespace.OpResult, error) {
	stillAllowed := func() error { return cmp.Or(d.Hub.CheckWanted(ctx), d.Locks.CheckNotLostHolder(ctx)) }
	deferred, journalRefused, err := d.Journal.Defer(ctx, change, stillAllowed)
	if err != nil {
		return namespace.OpResult{}, err
	}
	if deferred == nil { // the cache has declined at its last check, as after a recall
		return d.sendOp(ctx, change)
	}
	var onlyAtHub oplog.Point // the op, if nothing else can make it last
	if journalRefused {
		onlyAtHub = oplog.Point{deferred.Seq}
	}
	d.Files.FlushFollowed(deferred.Flush) // the op cannot leave before these files are uploaded
	d.Orphans.FreeRemoved(meta.Removed{Discarded: deferred.Removed, After: onlyAtHub})
	r := deferred.Result
	if err := d.Commands.FinishOp(ctx, change.Op, &r, change.Who.From); err != nil {
		return r, err
	}
	switch {
	case journalRefused:
		err = d.Meta.AwaitOps(ctx, onlyAtHub)
	case change.Who.Commit == fabric.CommitReply: // no Sync will follow, so the reply itself must be durable
		err = d.Commit(ctx, change.Caller, 0)
	default:
		return r, nil
	}
	if err == nil && deferred.MayHaveConflicted() { // the cache only counts conflicts, so this op may be one of them
		err = fabric.Unknown
	}
	if err == nil && journalRefused { // FinishOp has left out the new versions, because the journal lacked the op
		d.Commands.Conclude(&r)
	}
	return r, env.InDoubt(err)
}

// prepareDir prepares the directory of a create for deferred ops. It returns only errors of ctx; the create meets all others at
// the hub.
func (d *Sender) prepareDir(ctx context.Context, who *fabric.Cred, a *meta.Acquisition) error {
	err := d.acquireDir(ctx, who, a)
	if ctx.Err() != nil {
		a.End(fabric.Canceled)
		return env.ContextError(ctx)
	}
	a.End(fabric.CodeOf(err))
	if err != nil {
		d.Log.Debug("cannot acquire directory; creates go to the hub", "ino", a.Dir, "err", err)
	}
	return nil
}

// acquireDir gets all entries of a directory, W, and its next cookie.
func (d *Sender) acquireDir(ctx context.Context, who *fabric.Cred, a *meta.Acquisition) error {
	attr, err := d.Hub.Resolver().Attr(ctx, a.Dir, false)
	switch {
	case err != nil:
		return err
	case attr.Type != fabric.TypeDir:
		return fabric.NotDir
	case who.May(&attr, fabric.PermExec) == 0:
		return fabric.Denied
	case who.May(&attr, fabric.PermWrite) == 0:
		return nil
	}
	if err := d.Hub.ListAll(ctx, a.Dir, a.Pages); err != nil {
		return err
	}
	missingW := a.Listed(&attr)
	if missingW {
		if _, err := d.Hub.AcquireWrite(ctx, rights.Want{Ino: a.Dir, Right: rights.R | rights.D | rights.W, UID: who.UID}); err != nil {
			return err
		}
	}
	req, err := a.RequestCookies()
	if err != nil {
		return err
	}
	var results []namespace.OpResult
	if len(req.Ops) > 0 {
		results, err = d.Hub.Send(ctx, req.Ops...)
	}
	a.StoreCookies(&req, results)
	return err
}

// prepareRemoval takes W on the files that a program is about to remove.
func (d *Sender) prepareRemoval(ctx context.Context, r *meta.Removal) {
	defer r.End()
	if r.Pages > 0 {
		_ = d.Hub.ListAll(ctx, r.Dir, r.Pages)
	}
	_, _ = d.Hub.Resolver().AcquireAll(ctx, r.Wants())
}
