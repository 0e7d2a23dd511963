package namespace

import (
	"maps"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// Queues follows the Ordered of a group whose deferred ops come from one queue for each writer. The ops of different queues may
// overtake each other. See docs/internals/write-order.md.
//
// In such a group the hub parks and skips only the ops that the node has marked with Skip. If another op conflicts, the group
// changes nothing, and the node decides what is lost with that op. The result of Queues then has the code Fenced, and its
// Number counts the deferred ops up to that one. If its Attr names a file, the op does not conflict by itself: another node has
// changed or removed that file, on which late ops may rely.
type Queues struct {
	Steps []QueuedStep // one for each deferred op
	// Through is a number up to which the hub has all of the node's ops, once it has applied the group.
	Through uint64
	// Known lists the files that earlier results have named.
	Known []fabric.Ino
}

// QueuedStep says where a deferred op comes from.
type QueuedStep struct {
	Queue uint64 // the same number as the writer's undo log has
	// Running means that the op's job has not ended, so that no other node's job has taken its place.
	Running bool
}

func (*Queues) opcode() Opcode { return opQueues }

func (o *Queues) put(w *writer) {
	w.uint(uint64(len(o.Steps)))
	for _, s := range o.Steps {
		w.uint(s.Queue)
		w.bool(s.Running)
	}
	w.uint(o.Through)
	w.inos(o.Known)
}

func (o *Queues) get(r *reader) {
	for range r.count(2) {
		o.Steps = append(o.Steps, QueuedStep{r.uint(), r.bool()})
	}
	o.Through = r.uint()
	o.Known = r.inos()
}

// queuesIn returns the Queues of a command, or nil.
func queuesIn(ops []Op) *Queues {
	for i := 1; i < len(ops); i++ {
		if q, ok := ops[i].(*Queues); ok && ops[i-1].opcode() == opOrdered {
			return q
		}
	}
	return nil
}

// StepApplied returns a function that reports whether the hub already has the i-th deferred op of a node's command.
func StepApplied(v kv.View, node string, ops []Op) func(i int, s *DeferredOp) bool {
	cursor, queues := getReplayCursor(v, node), queuesIn(ops)
	return func(i int, s *DeferredOp) bool {
		if queues != nil && i < len(queues.Steps) {
			return cursor.hasApplied(queues.Steps[i].Queue, s.Number)
		}
		return s.Number <= cursor.last
	}
}

func (l *replayCursor) hasApplied(queue, number uint64) bool {
	return number <= max(l.last, l.ahead[queue])
}

// advance records that all ops up to a number are applied.
func (l *replayCursor) advance(through uint64) {
	if l.has(through) { // after a restore, the node's old numbers can be higher than those that it gets next
		l.last = max(l.last, through)
	}
	maps.DeleteFunc(l.ahead, func(_, newest uint64) bool { return newest <= l.last })
}

// reintegrateQueues applies deferred ops up to the first conflict, which the second result then describes. The first result's
// Number counts the ops that were parked or skipped.
func (m *machine) reintegrateQueues(o *Reintegrate, order []StepOrder, q *Queues) (res, conflict OpResult) {
	l := getReplayCursor(m.v, m.sess.Node)
	if l.ahead == nil {
		l.ahead = map[uint64]uint64{}
	}
	for i := range o.Steps {
		s, from := &o.Steps[i], q.Steps[i]
		if l.hasApplied(from.Queue, s.Number) { // its reply was lost
			if order[i].Skip {
				res.Number++
			} else if m.mayBeUndone(s, from.Queue) {
				return res, OpResult{Code: fabric.Fenced, Number: uint64(i + 1)}
			}
			continue
		}
		reserved := l.has(s.Number) // otherwise it is from after the backup from which the hub was restored
		if order[i].Skip {
			res.Number += m.skipDeferred(s, order[i].Writer, reserved)
		} else {
			file, allowed := m.mayApply(s, from, q.Known)
			if !reserved || !allowed || !m.applyDeferred(s, order[i].Writer) {
				return res, OpResult{Code: fabric.Fenced, Number: uint64(i + 1), Attr: file}
			}
		}
		if reserved {
			l.ahead[from.Queue] = s.Number
		}
	}
	l.advance(q.Through)
	m.putReplayCursor(&l)
	return res, OpResult{}
}

// skipDeferred parks the name that an op adds, and lists what else it would have done. It returns 1, or 0 for a
// harmless op, which it applies all the same.
func (m *machine) skipDeferred(s *DeferredOp, writer uint64, reserved bool) uint64 {
	if reserved && m.isHarmless(s) && m.applyDeferred(s, writer) {
		return 0
	}
	if reserved {
		m.parkConflict(s)
	}
	m.listSkipped(s)
	return 1
}

// mayApply decides whether what other nodes have done since the node lost W forbids a deferred op. If it returns a file, only
// the node can decide.
func (m *machine) mayApply(s *DeferredOp, from QueuedStep, known []fabric.Ino) (file fabric.Attr, allowed bool) {
	if !m.isLate(s) || m.isHarmless(s) {
		return file, true
	}
	order := getNodeOrder(m.v, m.sess.Node)
	if s.Number < order.overtaken || m.mayBeUndone(s, from.Queue) {
		return file, false
	}
	for _, o := range order.overtakes {
		if s.Number < o.next && o.writer == 0 && !slices.Contains(known, o.ino) {
			return fabric.Attr{Ino: o.ino, UID: o.uid}, false
		}
	}
	if from.Running {
		return file, true
	}
	// Another node's job may have taken the place of this one, and may rely on all that it has seen.
	use := m.useOfDirs(s)
	return file, use == unused || use == wasRead && !s.Destroys()
}

// mayBeUndone reports whether the hub has undone a writer's log since the node made a deferred op.
func (m *machine) mayBeUndone(s *DeferredOp, writer uint64) bool {
	undoes := func(o overtake) bool { return o.writer == writer && s.Number < o.next }
	return writer != 0 && slices.ContainsFunc(getNodeOrder(m.v, m.sess.Node).overtakes, undoes)
}

// Destroys reports whether the op takes a name from an inode without giving it another.
func (s *DeferredOp) Destroys() bool {
	_, isSetAttr := s.Op.(*SetAttr)
	return !isSetAttr && s.Target() != 0
}

func (w *writer) queueCursors(ahead map[uint64]uint64) {
	w.uint(uint64(len(ahead)))
	for _, queue := range slices.Sorted(maps.Keys(ahead)) {
		w.uint(queue)
		w.uint(ahead[queue])
	}
}

func (r *reader) queueCursors() map[uint64]uint64 {
	ahead := map[uint64]uint64{}
	for range r.count(2) {
		queue := r.uint()
		ahead[queue] = r.uint()
	}
	return ahead
}
