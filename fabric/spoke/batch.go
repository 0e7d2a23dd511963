package spoke

import (
	"cmp"
	"maps"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// batch is the oldest deferred ops, with the publishes and promises that they follow. The hub applies all of it or nothing.
type batch struct {
	steps     int
	publishes []*stagedPublish
	promises  []namespace.Promise
	bytes     int // of the steps and publishes
}

// The limits of a batch. Together with the ops about markers, it stays below namespace.MaxCommand and namespace.MaxOps.
const (
	batchBytes   = 640 << 10
	maxPublishes = 768
	maxPromises  = (maxTied + 1) * maxFollowed
	// maxFollowed limits the versions that one deferred op follows.
	maxFollowed = 128
	// maxTied limits the deferred ops that must share a batch; see opQueue.tie.
	maxTied = 16
)

func (b *batch) fits() bool {
	return b.steps <= namespace.MaxSteps && b.bytes <= batchBytes && len(b.publishes) <= maxPublishes && len(b.promises) <= maxPromises
}

func (b *batch) addPublish(p *stagedPublish) {
	const fields = 128
	if !slices.Contains(b.publishes, p) {
		b.publishes = append(b.publishes, p)
		b.bytes += fields + len(p.op.Content.Inline)
	}
}

// followedFileLocked returns the write state of a file that a change follows, or nil if it has no unpublished writes.
func (df *deferrer) followedFileLocked(ino fabric.Ino) *file {
	if n := df.dirty[ino]; n != nil {
		return n.file
	}
	return df.unloaded[ino]
}

// longestBatchLocked returns the longest run of deferred ops that may be sent now.
func (df *deferrer) longestBatchLocked(ss *session) (longest batch) {
	q := &df.deferred
	var b batch
	var needed uint64 // the newest op of the files that b publishes or promises
	for i := range q.ops {
		op := &q.ops[i]
		for _, v := range op.rule.Follows {
			if op.skip || !df.ordered() || !df.followedFileLocked(v.Ino).lacks(v) {
				continue
			}
			needed = max(needed, q.lastOf[v.Ino])
			switch p := df.staged[v.Ino]; {
			case p != nil && p.ss == ss && p.seq >= v.Seq && df.inflight.promises[v.Ino] == 0:
				b.addPublish(p)
			case op.rule.UndoLog != 0 && df.mayPromiseLocked(v.Ino):
				b.promises = append(b.promises, df.promiseLocked(&op.rule, v))
			case p != nil && p.seq < v.Seq && longest.steps == 0 && q.lastOf[v.Ino] != 0:
				df.unstageLocked(p, errOutdated)
				return longest
			default:
				return longest
			}
		}
		b.steps++
		b.bytes += op.bytes
		if !b.fits() {
			break
		}
		if needed <= op.seq {
			longest = b
		}
	}
	return longest
}

// fillLocked adds the other staged publishes whose files have no deferred ops after the batch.
func (df *deferrer) fillLocked(ss *session, b batch) batch {
	q := &df.deferred
	last := q.done
	if b.steps > 0 {
		last = q.ops[b.steps-1].seq
	}
	ready := slices.DeleteFunc(slices.Collect(maps.Values(df.staged)), func(p *stagedPublish) bool {
		return p.ss != ss || q.lastOf[p.op.Ino] > last || df.inflight.promises[p.op.Ino] > 0
	})
	slices.SortFunc(ready, func(a, b *stagedPublish) int { return cmp.Compare(a.seq, b.seq) })
	for _, p := range ready {
		larger := b
		if larger.addPublish(p); !larger.fits() {
			break
		}
		b = larger
	}
	return b
}

// beginBatchLocked returns the ops of a batch, which is in flight until finishBatchLocked.
func (df *deferrer) beginBatchLocked(ss *session, b *batch) (ops []namespace.Op) {
	df.beginPromisesLocked(ss, b.promises)
	*b = df.fillLocked(ss, *b)
	ordered := df.ordered() || len(b.promises) > 0
	group := &namespace.Ordered{Promises: b.promises}
	if b.steps > 0 {
		op := &namespace.Reintegrate{}
		for _, p := range df.deferred.ops[:b.steps] {
			op.Steps = append(op.Steps, p.inSession(ss, ordered))
			group.Steps = append(group.Steps, namespace.StepOrder{Writer: p.rule.UndoLog, Skip: p.skip})
		}
		ops = append(ops, op)
	}
	for _, p := range b.publishes {
		delete(df.staged, p.op.Ino)
		p.landed = df.beginPublishLocked(p.op.Ino)
		ops = append(ops, p.op)
		group.Published = append(group.Published, p.seq)
	}
	// The hub watches over the ops of a node from its first Ordered on, and the first op needs a range.
	if ordered && (len(ops) > 0 || ss.inoRange.wanted) {
		ops = append(ops, group)
	}
	return ops
}

// finishBatchLocked hands the publishes and promises of a batch their outcomes. results is nil if err is not.
func (df *deferrer) finishBatchLocked(ss *session, b *batch, results []namespace.OpResult, err error) {
	first := min(b.steps, 1)
	for i, p := range b.publishes {
		if p.err = err; err == nil {
			p.result = results[first+i]
			df.applyResultLocked(ss, nil, []namespace.Op{p.op}, namespace.Result{Ops: []namespace.OpResult{p.result}})
		}
		close(p.done)
	}
	if len(b.promises) == 0 {
		return
	}
	group := namespace.OpResult{Code: fabric.Unknown}
	if err == nil {
		group = results[first+len(b.publishes)]
	}
	df.finishPromisesLocked(ss, b.promises, group.Code == fabric.OK)
	if failed := group.Number; failed > 0 && failed <= uint64(len(b.promises)) {
		df.loseFileLocked(b.promises[failed-1].Ino)
	}
}
