package planner

import (
	"container/heap"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch/internal/model"
)

// maxQueued bounds the predictions within open files that one data set has waiting.
const maxQueued = 1 << 15

// prediction is a unit of an open file that a model expects to be read.
type prediction struct {
	model.Want
	due   fabric.Instant
	visit uint8 // of the file, when it was made
}

// dueQueue is a heap of predictions, the earliest due first. None passes through an interface, which would allocate.
type dueQueue []prediction

func (q dueQueue) Len() int           { return len(q) }
func (q dueQueue) Less(i, j int) bool { return q[i].due < q[j].due }
func (q dueQueue) Swap(i, j int)      { q[i], q[j] = q[j], q[i] }
func (q *dueQueue) Push(p any)        { *q = append(*q, p.(prediction)) }

func (q *dueQueue) Pop() any {
	*q = (*q)[:len(*q)-1]
	return nil
}

func (v *view) Expect(w model.Want, due fabric.Instant) {
	un := &v.units[w.Unit]
	visit := v.files[un.file].visits
	needed := w.Rest || un.slot == 0 && un.visit != visit
	if needed && len(v.queue) < maxQueued {
		v.queue = append(v.queue, prediction{w, due, visit})
		heap.Fix(&v.queue, len(v.queue)-1)
	}
}

// pullQueued adds the earliest prediction within an open file to the batch, and reports whether there was one.
func (dp *dispatcher) pullQueued(s *dataSet) bool {
	for ; len(s.queue) > 0; heap.Pop(&s.queue) {
		next, v := s.queue[0], s.view
		f, read := v.File(s.units[next.Unit].file), v.Unit(next.Unit).Read
		passed := read && (!next.Rest || dp.now.Sub(next.due) > dp.link.Latency())
		stale := !s.current(next.Unit) || next.visit != f.Visit || f.Idle > staleAfter
		if passed || stale {
			continue
		}
		if next.Guess && slices.ContainsFunc(s.models, func(m instance) bool { return m.Covers(v, f) }) {
			continue
		}
		if dp.batch.Urgent && next.due.Sub(dp.now) > dp.retainer.horizon() {
			return false
		}
		next.Rest, next.Displaces = read, true
		if s.heads > 0 { // there is room for read-ahead beside the heads
			next.Displaces, next.Distance = false, residual
		}
		switch dp.offer(s, next.Want) {
		case model.Issued:
			heap.Pop(&s.queue)
			return true
		case model.Blocked:
			return false
		}
	}
	return false
}
