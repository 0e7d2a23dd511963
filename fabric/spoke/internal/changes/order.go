package changes

import (
	"context"
	"errors"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
	"github.com/spokefs/spokefs/fabric/spoke/internal/writeback"
	"github.com/spokefs/spokefs/storage"
)

// sendOp sends a change's op to the hub when its turn has come, in whichever session that is.
func (d *Sender) sendOp(ctx context.Context, change *meta.Change) (namespace.OpResult, error) {
	for {
		r, err := d.trySendOp(ctx, change)
		if !errors.Is(err, remote.ErrUnsent) || d.Ended() != nil {
			return r, err
		}
	}
}

func (d *Sender) trySendOp(ctx context.Context, change *meta.Change) (namespace.OpResult, error) {
	r, done, err := d.sendEarly(ctx, change)
	if done {
		return r, err
	}
	if err := d.awaitTurn(ctx, &change.Turn); err != nil {
		return namespace.OpResult{}, err
	}
	if log := change.Rule.UndoLog; log != 0 {
		return d.Commands.Run(ctx, change.Op, change.Who.From, &namespace.Ordered{Writer: log})
	}
	return d.RunAfterOtherNodes(ctx, change.Caller, change.Op)
}

// RunAfterOtherNodes is Commands.Run for an op that follows the files which the caller's user has closed at other nodes.
func (d *Sender) RunAfterOtherNodes(
	ctx context.Context, by meta.Caller, op namespace.Op, group ...namespace.Op,
) (namespace.OpResult, error) {
	change := meta.CompanyOf(d.Meta, by).Nearby(op)
	if change == nil {
		return d.Commands.Run(ctx, op, by.Who.From, group...)
	}
	if change.Destroys {
		change.JobAge = d.Jobs.AgeIfSaving(by.Job)
	}
	r, err := d.Commands.Run(ctx, op, by.Who.From, slices.Insert(group, 0, namespace.Op(change))...) // a Follows must stay last
	switch {
	case change.JobAge == 0:
	case r.Code == fabric.Fenced:
		d.Jobs.NoteRefusedRemoval(by.Job, change.Dir)
	case err == nil:
		d.Jobs.NoteRemoval(by.Job, change.Dir)
	}
	return r, err
}

// awaitTurn returns once the hub has what a call follows: the writer's deferred ops, and its closed files or promises of
// them. It returns Fenced if any of that was lost meanwhile.
func (d *Sender) awaitTurn(ctx context.Context, t *meta.Turn) error {
	if !t.InOrder {
		return d.admit(ctx, t)
	}
	ops := t.HurryOps() // they travel while the files are uploaded
	promisesSuffice := t.Rule.UndoLog != 0
	if !promisesSuffice {
		if err := d.awaitClosedFiles(ctx, t); err != nil {
			return err
		}
	}
	if err := d.Meta.AwaitOps(ctx, ops); err != nil {
		return err
	}
	if promisesSuffice { // a file can be promised only once the hub has its deferred ops
		if err := d.promiseOrPublish(ctx, t); err != nil {
			return err
		}
	}
	return d.admit(ctx, t)
}

// admit must be the last step before a change is sent. It returns once the node has a lease, unless the caller has lost something.
func (d *Sender) admit(ctx context.Context, t *meta.Turn) error {
	if err := d.Meta.AwaitLease(ctx); err != nil {
		return err
	}
	if _, err := d.Meta.AwaitSession(ctx); err != nil {
		return err
	}
	if err := d.Meta.CheckJob(ctx, t.Job); err != nil {
		return err
	}
	return t.CheckNoLoss()
}

// awaitClosedFiles waits for the publishes that a call follows. A refused one concerns a known job only if it stops the job.
func (d *Sender) awaitClosedFiles(ctx context.Context, t *meta.Turn) error {
	for {
		err := d.Files.AwaitPublished(ctx, t.Files())
		_, refused := errors.AsType[*writeback.RefusedError](err)
		jobGoesOn := t.Job != nil && t.Job.Err() == nil
		if !refused || !jobGoesOn {
			return err
		}
	}
}

// AwaitTurn returns once the hub has a caller's deferred ops and closed files, even under durable=spoke.
func (d *Sender) AwaitTurn(ctx context.Context, by meta.Caller) error {
	return d.awaitTurn(ctx, d.Meta.TurnAtHub(by))
}

// OrderTruncation must come before a file is made shorter or empty. A program overwrites a marker such as "latest" in that way.
func (d *Sender) OrderTruncation(ctx context.Context, by meta.Caller, a *fabric.Attr) error {
	tooLargeToUndo := by.DurableAtSpoke && a.Size > fabric.MaxInline
	if tooLargeToUndo {
		return nil
	}
	if err := d.followOtherNodes(ctx, by, a.Ino); err != nil {
		return err
	}
	if a.Size == 0 && d.Closed.IsFresh(by.Writer, a.Ino) {
		return nil
	}
	t := d.Meta.TurnOfTruncation(by, a.Ino)
	if t == nil {
		return nil
	}
	err := d.awaitTurn(ctx, t)
	if err != nil || t.Rule.UndoLog == 0 {
		return err
	}
	return d.keepContent(ctx, t)
}

// followOtherNodes returns once the hub has the files at other nodes that the truncation of a file follows.
func (d *Sender) followOtherNodes(ctx context.Context, by meta.Caller, ino fabric.Ino) error {
	if by.DurableAtSpoke {
		return nil
	}
	if _, _, err := d.Files.OpenForWrite(ctx, ino); err != nil { // only W says whether there are any
		return err
	}
	change := meta.CompanyOf(d.Meta, by).NearbyOfTruncation(ino)
	if change == nil {
		return nil
	}
	return d.Hub.Resolver().Follow(ctx, change)
}

// keepContent adds the content of a call's victim to the undo log.
func (d *Sender) keepContent(ctx context.Context, t *meta.Turn) error {
	state, err := d.Hub.Resolver().LoadInode(ctx, t.Victim, true)
	if err != nil {
		return err
	}
	version, _ := d.Meta.Version(t.Victim, &state)
	if version.Size > fabric.MaxInline {
		return nil
	}
	op := &namespace.KeepContent{Writer: t.Rule.UndoLog, Ino: t.Victim, Data: make([]byte, version.Size)}
	if err := d.Content.Read(ctx, version, op.Data, 0, storage.Demand, nil); err != nil {
		return d.Files.AwaitPublished(ctx, t.Files()) // then nothing will have to be undone
	}
	_, err = d.Hub.Send(ctx, op) // if the hub refuses the op, it refuses the truncation too
	return err
}

// promiseOrPublish returns once the hub has the versions that a call follows, or promises of them.
func (d *Sender) promiseOrPublish(ctx context.Context, t *meta.Turn) error {
	for some := range slices.Chunk(t.Rule.Follows, oplog.MaxPromises) {
		accepted, err := d.promise(ctx, t, some)
		if err == nil && !accepted {
			err = d.Files.AwaitPublished(ctx, some)
		}
		if err != nil {
			return err
		}
	}
	t.NotePromised()
	return nil
}

// promise promises those of the versions that are not published yet.
func (d *Sender) promise(ctx context.Context, t *meta.Turn, versions []order.Version) (accepted bool, err error) {
	promises, err := t.BeginPromises(ctx, versions)
	if promises == nil {
		return err == nil, err
	}
	answer := make(chan bool, 1)
	d.Go(func() { // it must finish even if the caller gives up
		accepted := d.sendPromises(promises)
		promises.Finish(accepted)
		answer <- accepted
	})
	select {
	case accepted = <-answer:
		return accepted, nil
	case <-ctx.Done():
		return false, env.ContextError(ctx)
	}
}

func (d *Sender) sendPromises(promises *meta.Promises) (accepted bool) {
	ss := d.Hub.SessionOf(promises.In)
	if ss == nil {
		return false
	}
	// Without a Queues, the hub would undo by the rules for old logs.
	ops := []namespace.Op{&namespace.Ordered{Promises: promises.List}, &namespace.Queues{}}
	res, err := d.Hub.SendOnPublishSlot(ss, promises.List[0].Ino, ops...)
	return err == nil && res.Code == fabric.OK
}
