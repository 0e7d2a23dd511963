package changes

import (
	"cmp"
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/guess"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/fabric/spoke/internal/pending"
	"github.com/spokefs/spokefs/internal/feature"
)

// deferral is an op that the node has answered by itself.
type deferral struct {
	meta.Deferred
	unjournaled bool // the journal has refused it, so its caller must wait for the hub
}

// tryDefer waits for what an op needs and defers it. ok is false if the op must go to the hub instead.
func (c *change) tryDefer(ctx context.Context, op namespace.Op) (def deferral, ok bool, err error) {
	d := c.d
	if !d.Meta.IsNewRequest(op) {
		return def, false, nil
	}
	if m, ok := op.(*namespace.Make); ok && m.Name != "" {
		if err := c.prepareDir(ctx, m); err != nil {
			return def, false, err
		}
	}
	if c.Who.Commit == fabric.CommitSync {
		c.prepareRemoval(ctx, op)
	}
	req := pending.Request{Op: op, Rule: c.rule, Writer: c.Writer, Job: c.Job, Durable: c.Durable, Retransmittable: c.Who.Op != [16]byte{}}
	if d.ClusterHas(feature.WriterQueues) {
		req.Rule.Queue = c.Writer.ID()
	}
	if c.inOrder {
		req.Losses = &c.losses
	}
	ss, err := d.Meta.AwaitRoom(ctx, &req)
	if ss == nil {
		return def, false, err
	}
	if err := d.CheckJob(ctx, c.Caller); err != nil {
		return def, false, err
	}
	var refusal error
	journaled, err := d.Journal.Defer(ctx, func() *oplog.Op {
		if refusal = cmp.Or(d.CheckWanted(ctx), d.Locks.CheckNotLostHolder(ctx)); refusal == nil {
			def.Deferred, ok = d.Meta.Defer(ss, &req)
		}
		return def.Op
	})
	if err = cmp.Or(err, refusal); err != nil {
		return def, false, err
	}
	def.unjournaled = !journaled
	d.files.FlushFollowed(def.Flush)
	removed := meta.Removed{Discarded: def.Removed}
	if def.unjournaled {
		removed.After = oplog.Point{def.Seq}
	}
	d.files.FreeRemoved(removed)
	return def, ok, nil
}

// prepareDir prepares the directory of a create for deferred ops, if that is worthwhile. It returns only errors of ctx; the create
// meets all others at the hub.
func (c *change) prepareDir(ctx context.Context, op *namespace.Make) error {
	d := c.d
	a, err := d.Meta.NoteCreate(ctx, op)
	if err != nil {
		return err
	}
	if a != nil {
		err := c.acquireDir(ctx, a)
		if ctx.Err() != nil {
			d.Meta.EndAcquisition(a, fabric.Canceled)
			return env.ContextError(ctx)
		}
		if d.Meta.EndAcquisition(a, fabric.CodeOf(err)); err != nil {
			d.Log.Debug("cannot acquire directory; creates go to the hub", "ino", op.Dir, "err", err)
		}
	}
	if c.Durable {
		return d.Meta.MarkIfNew(ctx, op.Dir, c.Hold)
	}
	return nil
}

// acquireDir gets all entries of a directory, W, and its next cookie.
func (c *change) acquireDir(ctx context.Context, a *guess.Acquisition) error {
	d := c.d
	attr, err := d.Resolver().Attr(ctx, a.Dir, false)
	switch {
	case err != nil:
		return err
	case attr.Type != fabric.TypeDir:
		return fabric.NotDir
	case c.Who.May(&attr, fabric.PermExec) == 0:
		return fabric.Denied
	case c.Who.May(&attr, fabric.PermWrite) == 0:
		return nil
	}
	if err := d.ListAll(ctx, a.Dir, a.Pages); err != nil {
		return err
	}
	if d.Meta.Listed(&attr) {
		if _, err := d.AcquireWrite(ctx, a.Dir, rights.R|rights.D|rights.W); err != nil {
			return err
		}
	}
	req, err := d.Meta.MissingCookies(a)
	if err != nil {
		return err
	}
	var res []namespace.OpResult
	if len(req.Ops) > 0 {
		res, err = d.Send(ctx, req.Ops...)
	}
	d.Meta.StoreCookies(a, &req, res)
	return err
}

// prepareRemoval takes W on the files that a program is about to remove, if the op continues a run of removals.
func (c *change) prepareRemoval(ctx context.Context, op namespace.Op) {
	d := c.d
	r := d.Meta.NoteRemoval(op, c.Who)
	if r == nil {
		return
	}
	defer d.Meta.EndRemoval(r)
	if r.Pages > 0 {
		_ = d.ListAll(ctx, r.Dir, r.Pages)
	}
	_, _ = d.Resolver().AcquireAll(ctx, d.Meta.WantsAhead(r))
}
