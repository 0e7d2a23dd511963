package meta

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
	"github.com/spokefs/spokefs/fabric/spoke/internal/names"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/fabric/spoke/internal/pending"
)

// Caller is who makes a change.
type Caller struct {
	Who    *fabric.Cred
	Writer order.Writer
	Job    *jobs.Job // nil if it is unknown
	// DurableAtSpoke means that the journal is durable enough for the caller. The hub then holds its files for up to Hold.
	DurableAtSpoke bool
	Hold           time.Duration
}

// Step is what the caller of Change.Next must do.
type Step uint8

const (
	goOn Step = iota // with the next stage, under the same lock

	// AwaitRound waits for the publishes of Change.Round. Next follows.
	AwaitRound
	// AcquireDir carries out Change.Acquisition. Next follows.
	AcquireDir
	// AcquireForRemovals carries out Change.Removal. Next follows.
	AcquireForRemovals
	// Defer calls Change.Defer, in the journal's order. If that declines, the op goes to the hub.
	Defer
	// SendToHub sends the op when its Turn has come.
	SendToHub
)

// Change is one op on its way into the queue or to the hub. Only its caller uses it.
type Change struct {
	Turn
	Op namespace.Op

	// For the steps that name them.
	Round       []order.Version
	Acquisition *Acquisition
	Removal     *Removal

	window  int64           // in bytes, or NeverDefer; see NewChange
	stage   int             // the index of the next of the stages
	request pending.Request // set by the last stage, for Defer
	ss      *Session        // in which there was room for the op
}

// NeverDefer is the window of a change that must go to the hub.
const NeverDefer = -1

// NewChange returns a change that has not begun. It is deferred only if its writer's closed files have at most window bytes left to
// upload, because other sites may have to wait with it.
func (c *Cache) NewChange(by Caller, op namespace.Op, window int64) *Change {
	return &Change{Caller: by, c: c, Op: op, window: window}
}

// stages are the parts of Next, in their order.
var stages = [...]func(*Change, context.Context) (Step, error){
	(*Change).orderLocked,
	(*Change).admitLocked,
	(*Change).prepareDirLocked,
	(*Change).markDirLocked,
	(*Change).prepareRemovalLocked,
	(*Change).awaitRoomLocked,
}

// Next takes the change as far as it can without I/O. Within a run of changes, its first call returns Defer.
func (ch *Change) Next(ctx context.Context) (step Step, err error) {
	ch.c.mu.Lock()
	defer ch.c.mu.Unlock()
	for step == goOn && err == nil {
		stage := stages[ch.stage]
		ch.stage++
		step, err = stage(ch, ctx)
	}
	return step, err
}

// changesPerRound limits an undo log, which the hub may have to take back in one command.
const changesPerRound = 32 << 10

// orderLocked finds the files that the change follows.
func (ch *Change) orderLocked(context.Context) (Step, error) {
	c := ch.c
	if !order.Applies(ch.Op) {
		return goOn, nil
	}
	victim := c.files.CloseFor(ch.Writer, ch.Op)
	ch.begin(victim)
	ch.addsOnly = namespace.FootprintOf(ch.Op).Holders == nil
	if ch.Rule.UndoLog != 0 && ch.state().Changes >= changesPerRound {
		ch.Round = c.closed.Round(ch.Writer)
		return AwaitRound, nil
	}
	return goOn, nil
}

// admitLocked sends a change to the hub if it must not be deferred, whatever the node has cached.
func (ch *Change) admitLocked(context.Context) (Step, error) {
	if ch.window == NeverDefer {
		return SendToHub, nil
	}
	needsHubOrder := ch.needsHubOrderLocked()
	if needsHubOrder {
		return SendToHub, nil
	}
	// A close keeps its writer within the window, except for files that are renamed while they are open, or that an earlier process
	// has left.
	waitsForUploads := ch.InOrder && ch.Rule.UndoLog == 0
	if waitsForUploads && ch.state().Bytes > ch.window {
		return SendToHub, nil
	}
	isNew := ch.c.changes.NoteRequest(ch.Op)
	if !isNew {
		return SendToHub, nil
	}
	return goOn, nil
}

// namedCreate returns the op if it creates a name, and otherwise nil.
func (ch *Change) namedCreate() *namespace.Make {
	if create, ok := ch.Op.(*namespace.Make); ok && create.Name != "" {
		return create
	}
	return nil
}

// prepareDirLocked acquires the directory of a create that continues a run. Of several concurrent callers one does that, and the
// others wait for it.
func (ch *Change) prepareDirLocked(ctx context.Context) (Step, error) {
	c, create := ch.c, ch.namedCreate()
	if create == nil {
		return goOn, nil
	}
	dir := create.Dir
	c.guesses.NoteNewName(names.Name{Dir: dir, Name: create.Name})
	if c.changes.Owns(dir) {
		return goOn, nil
	}
	c.names.Ensure(dir)
	pages, acquire := c.guesses.NoteCreate(dir, c.sess.state.NewestVersion(dir))
	if !acquire {
		return goOn, nil
	}
	c.awaitCommandsLocked(ctx, create) // a command that finishes during the listing would invalidate it
	if c.guesses.IsAcquiring(dir) {
		return goOn, c.mu.Await(ctx, c.env, func() bool { return !c.guesses.IsAcquiring(dir) })
	}
	ch.Acquisition = &Acquisition{c.guesses.BeginAcquisition(dir, pages), c}
	return AcquireDir, nil
}

// markDirLocked tries to get a dirty marker for a new directory, so that the journal is enough for the creates in it.
func (ch *Change) markDirLocked(ctx context.Context) (Step, error) {
	c, create := ch.c, ch.namedCreate()
	if create == nil || !ch.DurableAtSpoke {
		return goOn, nil
	}
	if !c.names.KnownDir(create.Dir).StartedEmpty() || !c.changes.Owns(create.Dir) {
		return goOn, nil
	}
	return goOn, c.awaitMarkerLocked(ctx, create.Dir, ch.Hold)
}

// prepareRemovalLocked takes W on the files that a program is about to remove, if the op continues a run of removals.
func (ch *Change) prepareRemovalLocked(context.Context) (Step, error) {
	if ch.Who.Commit != fabric.CommitSync {
		return goOn, nil
	}
	run := ch.c.guesses.NoteRemoval(ch.Op, ch.Who)
	if run == nil {
		return goOn, nil
	}
	ch.Removal = &Removal{run, ch.c, ch.Writer.UID}
	return AcquireForRemovals, nil
}

// awaitRoomLocked waits until the queue, the reservations and the commands in flight allow the op to be deferred.
func (ch *Change) awaitRoomLocked(ctx context.Context) (Step, error) {
	c, req := ch.c, &ch.request
	*req = ch.newRequest()
	if !c.changes.IsWorthWaiting(req) {
		return SendToHub, nil
	}
	c.changes.ExpectEntries(ch.Op)
	if err := c.awaitOpsLocked(ctx, c.changes.MustLeaveBefore(req)); err != nil {
		return SendToHub, err
	}
	ch.ss = c.sess
	isSettled := c.changes.MakeRoom(req)
	err := c.mu.Await(ctx, c.env, isSettled)
	if err != nil || c.changes.IsFull() {
		return SendToHub, err
	}
	c.awaitCommandsLocked(ctx, ch.Op)
	return Defer, c.checkJobLocked(ctx, ch.Job)
}

func (ch *Change) newRequest() pending.Request {
	req := pending.Request{
		Op: ch.Op, Rule: ch.Rule, Writer: ch.Writer, Job: ch.Job, DurableAtSpoke: ch.DurableAtSpoke,
		Retransmittable: ch.Who.Op != [16]byte{},
	}
	req.Rule.Queue = ch.Writer.ID()
	if ch.InOrder {
		req.Losses = &ch.losses
	}
	return req
}

// commandWait bounds awaitCommandsLocked, because a command may itself be waiting for another site.
const commandWait = time.Second

// awaitCommandsLocked waits for the commands in flight that conflict with op, which usually takes a round trip. Without
// this, concurrent callers in one directory would keep forcing each other to the hub.
func (c *Cache) awaitCommandsLocked(ctx context.Context, op namespace.Op) {
	if !c.changes.ConflictsWithCommands(op) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, commandWait)
	defer cancel()
	begun := c.inflight.begun
	isOver := func() bool { return !c.changes.ConflictsWithCommands(op) || c.inflight.ended >= begun }
	_ = c.mu.Await(ctx, c.env, isOver) // the caller checks again
}
