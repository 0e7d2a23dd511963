package namespace

import (
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// Ordered makes a group of the ops before it in its command. If one of the group's publishes or promises fails, the
// group changes nothing, and its other ops get Unavailable. The result's Number then counts the promises up to the first
// that failed, or is 0. See docs/internals/write-order.md.
//
// A writer is a number that the node chooses. Changes with the writer 0 are never undone.
type Ordered struct {
	Writer    uint64      // of the group's ops, except for deferred ones
	Steps     []StepOrder // one for each deferred op
	Published []uint64    // for each publish, the newest journal record that it contains
	Promises  []Promise
}

// StepOrder says how a deferred op is applied.
type StepOrder struct {
	Writer uint64
	// Skip means that something before the op was lost, so that the op is treated as a conflict.
	Skip bool
}

// Promise says that the node will publish a file up to the journal record Seq, and sets a dirty marker on the file.
// Until that publish, the writer's changes can be undone. Base and Unheld are checked as in a Publish.
type Promise struct {
	Writer uint64
	Ino    fabric.Ino
	Seq    uint64
	Base   uint64
	Unheld bool
	Hold   time.Duration // as in MarkDirty
}

func (*Ordered) opcode() Opcode { return opOrdered }

func (o *Ordered) put(w *writer) {
	w.uint(o.Writer)
	w.uint(uint64(len(o.Steps)))
	for _, s := range o.Steps {
		w.uint(s.Writer)
		w.bool(s.Skip)
	}
	w.numbers(o.Published)
	w.uint(uint64(len(o.Promises)))
	for _, p := range o.Promises {
		w.uint(p.Writer)
		w.uint(uint64(p.Ino))
		w.uint(p.Seq)
		w.uint(p.Base)
		w.bool(p.Unheld)
		w.int(int64(p.Hold))
	}
}

func (o *Ordered) get(r *reader) {
	o.Writer = r.uint()
	for range r.count(2) {
		o.Steps = append(o.Steps, StepOrder{r.uint(), r.bool()})
	}
	o.Published = r.numbers()
	for range r.count(6) {
		o.Promises = append(o.Promises, Promise{r.uint(), fabric.Ino(r.uint()), r.uint(), r.uint(), r.bool(), time.Duration(r.int())})
	}
}

// describes reports whether ops may be in a group, and o has one value for each of their steps and publishes.
func (o *Ordered) describes(ops []Op) bool {
	steps, publishes := 0, 0
	for i, op := range ops {
		switch op := op.(type) {
		case *Make, *Link, *Rename, *Remove:
		case *Publish:
			publishes++
		case *Reintegrate:
			if i > 0 {
				return false
			}
			steps = len(op.Steps)
		default:
			return false
		}
	}
	return steps == len(o.Steps) && publishes == len(o.Published) &&
		!slices.ContainsFunc(o.Promises, func(p Promise) bool { return p.Writer == 0 || p.Hold < 0 })
}

// applyGroup applies the group at the start of a command, if there is one. It returns a result for each op up to the Ordered,
// and for its Queues.
func (m *machine) applyGroup(ops []Op) []OpResult {
	end := slices.IndexFunc(ops, func(op Op) bool { return op.opcode() == opOrdered })
	if end < 0 || m.sess.ID == (fabric.SessionID{}) || m.sess.ReadOnly {
		return nil
	}
	o := ops[end].(*Ordered)
	queues := queuesIn(ops[end:min(end+2, len(ops))])
	if !o.describes(ops[:end]) || queues != nil && len(queues.Steps) != len(o.Steps) {
		return slices.Repeat([]OpResult{{Code: fabric.Invalid}}, end+1)
	}
	var results []OpResult
	var conflict OpResult
	revert := m.tentatively(func() { results, conflict = m.tryGroup(ops[:end], o, queues) })
	if queues != nil {
		results = append(results, conflict)
	}
	if results[end].Code == fabric.OK {
		m.trimUndoLogs(m.sess.Node)
		return results
	}
	revert()
	for i := range end {
		code := results[i].Code
		if code == fabric.OK {
			code = fabric.Unavailable
		}
		results[i] = OpResult{Code: code}
	}
	return results
}

// tryGroup applies all of a group, even after a failure, so that the node learns of every publish that fails. Only a conflict
// ends it early, because the publishes may need the ops that remain. queues may be nil.
func (m *machine) tryGroup(ops []Op, o *Ordered, queues *Queues) (results []OpResult, conflict OpResult) {
	m.ensureNodeOrder(queues != nil)
	for _, p := range o.Promises { // they come first in the log, so that the group is undone as a whole
		m.logPromise(p)
	}
	var outcome OpResult
	published := o.Published
	m.inGroup = true
	for _, op := range ops {
		var res OpResult
		switch op := op.(type) {
		case *Reintegrate:
			if queues == nil {
				res = m.reintegrateInOrder(op, o.Steps)
			} else {
				res, conflict = m.reintegrateQueues(op, o.Steps, queues)
			}
		case *Publish:
			if res = m.publishOnce(op); res.Code != fabric.OK {
				outcome.Code = res.Code
			}
			// A repeated publish changes nothing, so it must not take the file from another node's log.
			if !m.isLoggedElsewhere(op.Ino) {
				m.notePublished(op.Ino, published[0])
			}
			published = published[1:]
		default:
			res = m.undoably(o.Writer, op, func() OpResult { return m.applyOnce(op, true) })
		}
		results = append(results, res)
		if conflict.Code != fabric.OK {
			break
		}
	}
	m.inGroup = false
	if conflict.Code != fabric.OK {
		return slices.Repeat([]OpResult{{Code: fabric.Unavailable}}, len(ops)+1), conflict
	}
	for _, op := range ops { // only now, because files with equal content share one pin
		if op, ok := op.(*Publish); ok {
			m.unpin(op.Content.Root)
		}
	}
	for i, p := range o.Promises {
		if code := m.markPromised(p); code != fabric.OK {
			return append(results, OpResult{Code: code, Number: uint64(i + 1)}), OpResult{}
		}
	}
	return append(results, outcome), OpResult{}
}

// publishOnce applies a publish, and recognizes one that an earlier session has sent without getting the reply.
func (m *machine) publishOnce(o *Publish) OpResult {
	res := m.apply(o, true)
	if res.Code == fabric.Fenced {
		if n, ok := getNode(m.v, o.Ino); ok && n.Mtime == o.Mtime && m.hasContent(n, &o.Content) {
			res.Code = fabric.OK
		}
	}
	return res
}

// markPromised sets the dirty marker of a promise, if the file's publish would be accepted now.
func (m *machine) markPromised(p Promise) fabric.Code {
	var res OpResult
	n := m.beginContentChange(p.Ino, p.Base, &res)
	if n == nil {
		return res.Code
	}
	if p.Unheld && m.mayHaveChangedElsewhere(n, p.Base) {
		return fabric.Fenced
	}
	m.putMarker(p.Ino, m.sess.Node, p.Hold)
	return fabric.OK
}
