// Package changes makes changes of names and attributes. It defers an op if it can, and otherwise sends it to the hub.
//
// The invariant: either way, a change reaches the hub only after the files that its writer has closed before, or with promises
// of them. See docs/internals/write-order.md.
//
// # The way of a deferred op
//
// On the caller's goroutine, from [Sender.Do]:
//  1. meta.Change.Next finds the files that the op follows, and waits for room in the queue.
//  2. journaling.Journal.Defer has the cache check, queue and apply the op, and appends the op to the journal.
//  3. commands.Runner.FinishOp invalidates the node's other observers. A mount's call returns here.
//
// On the goroutine of [Sender.RunBatches], which oplog.Log.Work wakes:
//  4. meta.Session.BeginBatch takes the ops that may leave, with the publishes or promises of their files.
//  5. remote.Client.SendBatch sends them as one command. The ops are the steps of a namespace.Reintegrate.
//  6. journaling.Journal.FinishBatch frees their records, and takes them from the queue.
package changes

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/commands"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
	"github.com/spokefs/spokefs/fabric/spoke/internal/journaling"
	"github.com/spokefs/spokefs/fabric/spoke/internal/locktable"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/fabric/spoke/internal/orphans"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
	"github.com/spokefs/spokefs/fabric/spoke/internal/upload"
	"github.com/spokefs/spokefs/fabric/spoke/internal/writeback"
)

// Hub is what this package needs of remote.Client.
type Hub interface {
	AwaitSession(context.Context) (*remote.Session, error)
	SessionOf(*meta.Session) *remote.Session
	Send(context.Context, ...namespace.Op) ([]namespace.OpResult, error)
	SendOnPublishSlot(*remote.Session, fabric.Ino, ...namespace.Op) (namespace.OpResult, error)
	SendBatch(*remote.Session, []namespace.Op) (remote.Reply, error)
	CheckWanted(context.Context) error
	Resolver() remote.Resolver
	AcquireWrite(context.Context, rights.Want) (namespace.Inode, error)
	ListAll(ctx context.Context, dir fabric.Ino, pages int) error
}

// Deps are the parts that a Sender uses.
type Deps struct {
	*env.Env
	Meta     *meta.Cache
	Journal  *journaling.Journal
	Closed   *order.Tracker // the files that each writer has closed
	Jobs     *jobs.Table
	Locks    *locktable.Current
	Hub      Hub
	Orphans  *orphans.Releaser
	Commands *commands.Runner
	Content  *content.Store
	Uploads  *upload.Uploader
	Files    *writeback.Writer // flushes files; a "writer" in this package is an order.Writer, which is a user of a portal
}

// Sender makes the changes of one namespace. It is safe for concurrent use.
type Sender struct {
	Deps
	deferring bool // ops may be deferred at all
}

// New returns a Sender, whose deferred ops leave while RunBatches runs.
func New(d Deps, deferring bool) *Sender {
	return &Sender{Deps: d, deferring: deferring}
}

// MayDefer reports whether a caller's changes may be deferred.
func (d *Sender) MayDefer(by *meta.Caller) bool {
	needsHubBeforeReply := by.Who.Commit != fabric.CommitSync && !by.DurableAtSpoke
	return d.deferring && !needsHubBeforeReply
}

// Do makes a change, and returns its result with the result's code as the error.
func (d *Sender) Do(ctx context.Context, by meta.Caller, op namespace.Op) (namespace.OpResult, error) {
	if err := d.EnterJobDirs(by, op); err != nil {
		return namespace.OpResult{}, err
	}
	r, err := d.deferOrSend(ctx, by, op)
	if err == nil {
		d.NoteJobChange(by, op, &r)
		d.noteWriterChange(by.Writer, op, &r)
	}
	return r, err
}

func (d *Sender) noteWriterChange(who order.Writer, op namespace.Op, r *namespace.OpResult) {
	switch op.(type) {
	case *namespace.Make:
		d.Closed.NoteChange(who, r.Attr.Ino)
	case *namespace.Rename, *namespace.Link:
		d.Closed.NoteChange(who, 0)
	}
}

// deferOrSend does the I/O that a change asks for between its steps, because the cache can do none under its lock.
func (d *Sender) deferOrSend(ctx context.Context, by meta.Caller, op namespace.Op) (namespace.OpResult, error) {
	window := int64(meta.NeverDefer)
	if d.MayDefer(&by) {
		window = d.Uploads.Window.Bytes()
	}
	change := d.Meta.NewChange(by, op, window)
	for {
		step, err := change.Next(ctx)
		if err != nil {
			return namespace.OpResult{}, err
		}
		switch step {
		case meta.Defer:
			return d.deferOp(ctx, change)
		case meta.SendToHub:
			return d.sendOp(ctx, change)
		case meta.AwaitRound:
			err = d.Files.AwaitPublished(ctx, change.Round)
		case meta.AcquireDir:
			err = d.prepareDir(ctx, by.Who, change.Acquisition)
		case meta.AcquireForRemovals:
			d.prepareRemoval(ctx, change.Removal)
		}
		if err != nil {
			return namespace.OpResult{}, err
		}
	}
}

// Commit makes a caller's deferred ops, and the writes to ino unless it is 0, as durable as the caller requires. It is the first
// step of an fsync, and the comment of package writeback has the others.
func (d *Sender) Commit(ctx context.Context, by meta.Caller, ino fabric.Ino) error {
	ops := d.Meta.OpsBefore(ino).With(d.Closed.State(by.Writer, 0).LastOp)
	return d.Files.Commit(ctx, writeback.Durability{Ino: ino, Ops: ops, AtSpoke: by.DurableAtSpoke, Hold: by.Hold})
}

// FreeUndoLog waits until the hub no longer keeps the files that the caller has removed, if err says that a quota is full. It
// reports whether the call is worth another try.
func (d *Sender) FreeUndoLog(ctx context.Context, by meta.Caller, err error) (tryAgain bool) {
	if fabric.CodeOf(err) != fabric.Quota || !by.DurableAtSpoke {
		return false
	}
	if err := d.Files.AwaitPublished(ctx, d.Closed.Pending(by.Writer, 0)); err != nil {
		return false
	}
	d.Files.ReleaseKept()
	err = d.Meta.AwaitUnpinned(ctx)
	return err == nil
}
