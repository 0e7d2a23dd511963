package spoke

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// earlyPublish is the publish of a file that the hub does not have yet. It follows the file's deferred ops in their command,
// so that an fsync waits for one round trip instead of two. Spoke.mu guards it.
type earlyPublish struct {
	ss   *session
	op   *namespace.Publish
	sent bool

	done   chan struct{} // closed once the fields below are set
	result namespace.OpResult
	err    error
}

// maxEarlyPublishes keeps the result of a batch within namespace.MaxResult, so that a retry still gets it.
const maxEarlyPublishes = 3

// mayPublishEarlyLocked reports whether a file's publish can share a command with its deferred ops.
func (df *deferrer) mayPublishEarlyLocked(ino fabric.Ino) bool {
	n := df.dirty[ino]
	return n != nil && n.private && df.deferred.lastOf[ino] != 0 && len(df.early) < maxEarlyPublishes &&
		n.file.inline() && df.clusterHas(fabric.VersionEarlyPublishes)
}

// publish sends op with or after the deferred ops of its file. The caller has called beginPublish. Once op is sent, the call
// waits for its outcome whatever happens to ctx.
func (df *deferrer) publish(ctx context.Context, ss *session, op *namespace.Publish) (namespace.OpResult, error) {
	p := &earlyPublish{ss: ss, op: op, done: make(chan struct{})}
	df.mu.Lock()
	if !op.Unheld && df.mayPublishEarlyLocked(op.Ino) {
		df.early = append(df.early, p)
	}
	err := df.awaitDeferredLocked(ctx, df.deferred.lastOf[op.Ino])
	df.early = slices.DeleteFunc(df.early, func(other *earlyPublish) bool { return other == p })
	sent := p.sent
	df.mu.Unlock()
	if sent {
		<-p.done
		return p.result, p.err
	}
	if err != nil {
		return namespace.OpResult{}, err
	}
	return df.commands.sendOnPublishSlot(ss, op.Ino, op)
}

// takeEarlyLocked returns the publishes that may follow ops in one command: those of the files that it creates, and of which
// it has all deferred ops.
func (df *deferrer) takeEarlyLocked(ss *session, ops []namespace.Op) (taken []*earlyPublish) {
	batch, ok := ops[0].(*namespace.Reintegrate)
	if !ok {
		return nil
	}
	last := df.deferred.ops[len(batch.Steps)-1].seq
	for _, p := range df.early {
		creates := func(step namespace.DeferredOp) bool { return step.Made() == p.op.Ino }
		if !p.sent && p.ss == ss && df.deferred.lastOf[p.op.Ino] <= last && slices.ContainsFunc(batch.Steps, creates) {
			p.sent = true
			taken = append(taken, p)
		}
	}
	return taken
}

// finishEarlyLocked hands the publishes at the end of a command their outcomes.
func (df *deferrer) finishEarlyLocked(early []*earlyPublish, res namespace.Result, err error) {
	for i, p := range early {
		if p.err = err; err == nil {
			p.result = res.Ops[len(res.Ops)-len(early)+i]
			df.applyResultLocked(p.ss, nil, []namespace.Op{p.op}, namespace.Result{Ops: []namespace.OpResult{p.result}})
		}
		close(p.done)
	}
}
