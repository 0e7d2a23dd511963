// Package changes makes changes of names and attributes. It defers an op if it can, and otherwise sends it to the hub.
//
// The invariant: either way, a change reaches the hub only after the files that its writer has closed before, or with promises
// of them. See docs/design/write-order.md.
package changes

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
	"github.com/spokefs/spokefs/fabric/spoke/internal/writeback"
)

// Caller is who makes a change.
type Caller struct {
	Who    *fabric.Cred
	Writer order.Writer
	Job    *jobs.Job // nil if it is unknown
	// Durable means that the journal is durable enough for the caller. The hub then holds its files for up to Hold.
	Durable bool
	Hold    time.Duration
}

// Sender makes the changes of one namespace. It is safe for concurrent use.
type Sender struct {
	*remote.Client
	files     *writeback.Writer
	deferring bool // ops may be deferred at all
}

// New returns a Sender, whose deferred ops leave while RunBatches runs.
func New(files *writeback.Writer, deferring bool) *Sender {
	return &Sender{Client: files.Client, files: files, deferring: deferring}
}

// MayDefer reports whether a caller's changes may be deferred.
func (d *Sender) MayDefer(by *Caller) bool {
	return d.deferring && (by.Who.Commit == fabric.CommitSync || by.Durable)
}

// Do makes a change, and returns its result with the result's code as the error.
func (d *Sender) Do(ctx context.Context, by Caller, op namespace.Op) (namespace.OpResult, error) {
	if err := d.EnterDirs(by, op); err != nil {
		return namespace.OpResult{}, err
	}
	r, err := d.deferOrSend(ctx, by, op)
	if err == nil {
		d.NoteResult(by, op, &r)
	}
	return r, err
}

func (d *Sender) deferOrSend(ctx context.Context, by Caller, op namespace.Op) (namespace.OpResult, error) {
	c, err := d.beginChange(ctx, by, op)
	if err != nil {
		return namespace.OpResult{}, err
	}
	if !d.MayDefer(&by) || !c.isWithinLag() {
		return c.runAtHub(ctx, op)
	}
	deferred, ok, err := c.tryDefer(ctx, op)
	switch {
	case err != nil:
		return namespace.OpResult{}, err
	case !ok:
		return c.runAtHub(ctx, op)
	}
	r := deferred.Result
	if err = d.FinishOp(ctx, op, &r, by.Who.From); err != nil {
		return r, err
	}
	switch {
	case deferred.unjournaled:
		err = d.Meta.AwaitOps(ctx, oplog.Point{deferred.Seq})
	case by.Who.Commit == fabric.CommitReply:
		err = d.Commit(ctx, by, 0)
	default:
		return r, nil
	}
	if err == nil && d.Meta.Conflicts() != deferred.Conflicts {
		err = fabric.Unknown // this op may be one of the conflicts
	}
	if err == nil && deferred.unjournaled { // FinishOp has left out the new versions, because the journal lacked the op
		d.Conclude(&r)
	}
	return r, env.InDoubt(err)
}

// Commit makes a caller's deferred ops, and the writes to ino unless it is 0, as durable as the caller requires.
func (d *Sender) Commit(ctx context.Context, by Caller, ino fabric.Ino) error {
	ops := d.Meta.OpsBefore(ino).With(d.Closed.State(by.Writer, 0).LastOp)
	return d.files.Commit(ctx, writeback.Durability{Ino: ino, Ops: ops, AtSpoke: by.Durable, Hold: by.Hold})
}

// FreeUndoLog waits until the hub no longer keeps the files that the caller has removed, if err says that a quota is full. It
// reports whether the call is worth another try.
func (d *Sender) FreeUndoLog(ctx context.Context, by Caller, err error) bool {
	if fabric.CodeOf(err) != fabric.Quota || !by.Durable || d.files.AwaitPublished(ctx, d.Closed.Pending(by.Writer, 0)) != nil {
		return false
	}
	d.files.ReleaseKept()
	return d.Meta.AwaitUnpinned(ctx) == nil
}
