package changes

import (
	"context"
	"errors"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/oplog"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/fabric/spoke/internal/pending"
	"github.com/spokefs/spokefs/fabric/spoke/internal/writeback"
	"github.com/spokefs/spokefs/internal/feature"
	"github.com/spokefs/spokefs/storage"
)

// change is one call that must keep its place among its writer's changes.
type change struct {
	Caller
	d    *Sender
	rule order.Rule
	// inOrder is false if the change follows nothing.
	inOrder  bool
	victim   fabric.Ino // a file whose content the change destroys, and therefore need not follow
	losses   int        // of the writer when the call began
	addsOnly bool       // it takes no name and no content away
}

func (d *Sender) newChange(by Caller, victim fabric.Ino) *change {
	c := &change{Caller: by, d: d, inOrder: true, victim: victim}
	if by.Durable {
		c.rule.UndoLog = by.Writer.ID()
		c.rule.Hold = by.Hold
		d.Closed.Change(by.Writer)
	}
	c.rule.Follows = d.Closed.Unfollowed(by.Writer, victim)
	c.losses = c.state().Losses
	return c
}

func (c *change) state() order.State { return c.d.Closed.State(c.Writer, c.victim) }

// beginChange returns once an op may be deferred. If the op goes to the hub instead, it must wait in awaitTurn.
func (d *Sender) beginChange(ctx context.Context, by Caller, op namespace.Op) (*change, error) {
	names := namespace.FootprintOf(op).Entries
	if len(names) == 0 || len(names) == 1 && order.IsSQLiteJournal(names[0].Name) && !ofDirectory(op) || !d.Ordered() {
		return &change{Caller: by, d: d}, nil
	}
	var victim fabric.Ino
	switch op := op.(type) {
	case *namespace.Link:
		d.Meta.CloseVersion(by.Writer, op.Ino, pending.NoWindow)
	case *namespace.Remove:
		victim = d.Meta.DirtyFileAt(op.Dir, op.Name)
	case *namespace.Rename:
		d.Meta.FinishMoved(by.Writer, op.From, op.Old)
		if op.Mode == fabric.RenameReplace {
			victim = d.Meta.DirtyFileAt(op.To, op.Name)
		} else if op.Mode == fabric.RenameExchange {
			d.Meta.FinishMoved(by.Writer, op.To, op.Name)
		}
	}
	c := d.newChange(by, victim)
	c.addsOnly = namespace.FootprintOf(op).Holders == nil
	return c, c.limitUndoLog(ctx)
}

// ofDirectory reports whether an op makes or removes a directory.
func ofDirectory(op namespace.Op) bool {
	switch op := op.(type) {
	case *namespace.Make:
		return op.Spec.Type == fabric.TypeDir
	case *namespace.Remove:
		return op.Kind == fabric.RemoveDir
	}
	return false
}

// changesPerRound limits an undo log, which the hub may have to take back in one command.
const changesPerRound = 32 << 10

// limitUndoLog makes the caller wait while its writer's round has too many changes.
func (c *change) limitUndoLog(ctx context.Context) error {
	if c.rule.UndoLog == 0 || c.state().Changes < changesPerRound {
		return nil
	}
	return c.d.files.AwaitPublished(ctx, c.d.Closed.Round(c.Writer))
}

// awaitTurn returns once the hub has what the change follows: the writer's deferred ops, and its closed files or promises of
// them. It returns Fenced if any of that was lost meanwhile.
func (c *change) awaitTurn(ctx context.Context) error {
	d := c.d
	before := d.Meta.HurryForChange(c.Writer, c.victim)
	if c.rule.UndoLog == 0 {
		if err := c.awaitClosedFiles(ctx); err != nil {
			return err
		}
	}
	if err := d.Meta.AwaitOps(ctx, before); err != nil {
		return err
	}
	if c.rule.UndoLog != 0 {
		if err := d.promiseOrPublish(ctx, &c.rule); err != nil {
			return err
		}
		d.Closed.Follow(c.Writer, c.rule.Follows, 0)
	}
	return c.checkAllowed(ctx)
}

// checkAllowed must be the last step before the change is sent.
func (c *change) checkAllowed(ctx context.Context) error {
	if err := c.d.Admit(ctx, c.Caller); err != nil {
		return err
	}
	// A job that is not stopped has lost nothing itself. But like a queued op, it destroys nothing behind its writer's loss.
	mayGoOn := c.Job != nil && c.addsOnly
	if c.state().Losses != c.losses && !mayGoOn {
		return fabric.Fenced
	}
	return nil
}

// awaitClosedFiles waits for the publishes that the change follows. A refused one concerns a known job only if it stops the job.
func (c *change) awaitClosedFiles(ctx context.Context) error {
	for {
		err := c.d.files.AwaitPublished(ctx, c.d.Closed.Pending(c.Writer, c.victim))
		if _, refused := errors.AsType[*writeback.RefusedError](err); !refused || c.Job == nil || c.Job.Err() != nil {
			return err
		}
	}
}

// runAtHub sends the change's op when its turn has come.
func (c *change) runAtHub(ctx context.Context, op namespace.Op) (namespace.OpResult, error) {
	var err error
	if c.inOrder {
		if r, ok, err := c.runEarly(ctx, op); ok {
			return r, err
		}
		err = c.awaitTurn(ctx)
	} else {
		err = c.d.Admit(ctx, c.Caller)
	}
	if err != nil {
		return namespace.OpResult{}, err
	}
	if c.rule.UndoLog != 0 {
		return c.d.Run(ctx, op, c.Who.From, &namespace.Ordered{Writer: c.rule.UndoLog})
	}
	return c.d.Run(ctx, op, c.Who.From)
}

// AwaitTurn returns once the hub has a caller's deferred ops and closed files, even under durable=spoke.
func (d *Sender) AwaitTurn(ctx context.Context, by Caller) error {
	c := d.newChange(by, 0)
	c.rule.UndoLog = 0
	return c.awaitTurn(ctx)
}

// OrderTruncation must come before a file is made shorter. A program overwrites a marker such as "latest" in that way.
func (d *Sender) OrderTruncation(ctx context.Context, by Caller, a *fabric.Attr) error {
	if !d.Ordered() || by.Durable && a.Size > fabric.MaxInline { // an undo log has no room for it
		return nil
	}
	c := d.newChange(by, a.Ino)
	if !d.Meta.TruncationFollows(by.Writer, a.Ino) {
		return nil
	}
	if err := c.awaitTurn(ctx); err != nil || c.rule.UndoLog == 0 {
		return err
	}
	return c.keepContent(ctx)
}

// keepContent adds the content of the change's victim to the undo log.
func (c *change) keepContent(ctx context.Context) error {
	d := c.d
	state, err := d.Resolver().LoadInode(ctx, c.victim, true)
	if err != nil {
		return err
	}
	version, _ := d.Meta.Version(c.victim, &state)
	if version.Size > fabric.MaxInline {
		return nil
	}
	op := &namespace.KeepContent{Writer: c.rule.UndoLog, Ino: c.victim, Data: make([]byte, version.Size)}
	if err := d.files.Content().Read(ctx, version, op.Data, 0, storage.Demand, nil); err != nil {
		return d.files.AwaitPublished(ctx, d.Closed.Pending(c.Writer, c.victim)) // then nothing will have to be undone
	}
	_, err = d.Send(ctx, op) // if the hub refuses the op, it refuses the truncation too
	return err
}

// promiseOrPublish returns once the hub has the versions that a rule follows, or promises of them.
func (d *Sender) promiseOrPublish(ctx context.Context, rule *order.Rule) error {
	for some := range slices.Chunk(rule.Follows, oplog.MaxPromises) {
		accepted, err := d.sendPromises(ctx, rule, some)
		if err == nil && !accepted {
			err = d.files.AwaitPublished(ctx, some)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// sendPromises promises those of the versions that are not published yet.
func (d *Sender) sendPromises(ctx context.Context, rule *order.Rule, versions []order.Version) (accepted bool, err error) {
	in, promises, err := d.Meta.BeginPromises(ctx, rule, versions)
	if err != nil || len(promises) == 0 {
		return err == nil, err
	}
	ss := d.SessionOf(in)
	if ss == nil {
		d.Meta.FinishPromises(in, promises, false)
		return false, nil
	}
	ops := []namespace.Op{&namespace.Ordered{Promises: promises}}
	if d.ClusterHas(feature.WriterQueues) {
		ops = append(ops, &namespace.Queues{}) // so that an undo follows the rules of that version
	}
	answer := make(chan bool, 1)
	d.Go(func() {
		res, err := d.SendOnPublishSlot(ss, promises[0].Ino, ops...)
		accepted := err == nil && res.Code == fabric.OK
		d.Meta.FinishPromises(ss.Session, promises, accepted)
		answer <- accepted
	})
	select {
	case accepted = <-answer:
		return accepted, nil
	case <-ctx.Done():
		return false, env.ContextError(ctx)
	}
}
