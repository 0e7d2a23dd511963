package planner

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch/internal/gate"
	"github.com/spokefs/spokefs/prefetch/internal/readahead"
)

// maxQueued bounds the predictions within open files that one data set has waiting.
const maxQueued = 1 << 15

// prediction is a unit of an open file that a model expects to be read.
type prediction struct {
	due     fabric.Instant
	unit    int32
	model   gate.Model
	context uint8
	visit   uint8 // of the file, when it was made
	rest    bool  // the unit is being read, and the prediction is for the rest of it
}

// dueQueue is a heap of predictions, the earliest due first. container/heap would allocate for each push.
type dueQueue []prediction

func (q *dueQueue) push(p prediction) {
	if len(*q) >= maxQueued {
		return
	}
	h := append(*q, p)
	for i := len(h) - 1; i > 0 && h[i].due < h[(i-1)/2].due; i = (i - 1) / 2 {
		h[i], h[(i-1)/2] = h[(i-1)/2], h[i]
	}
	*q = h
}

func (q *dueQueue) pop() {
	h := *q
	h[0], h = h[len(h)-1], h[:len(h)-1]
	for i := 0; 2*i+1 < len(h); {
		child := 2*i + 1
		if child+1 < len(h) && h[child+1].due < h[child].due {
			child++
		}
		if h[i].due <= h[child].due {
			break
		}
		h[i], h[child], i = h[child], h[i], child
	}
	*q = h
}

// want queues the units of a file that overlap [from, to). The reader is at offset at. Units that are the same
// number of bytes ahead of their readers get the same due time, so that streams share the link evenly.
func (p *Planner) want(s *dataSet, n int32, from, to, at int64, model gate.Model, context uint8) {
	f := &s.files[n]
	if from >= min(to, f.size) {
		return
	}
	for u := f.unitAt(from); u <= f.unitAt(to-1); u++ {
		p.wantUnit(s, u, max(0, int64(u-f.first)<<f.unitShift()-at), model, context)
	}
}

// wantStream is want for the next part of a stream, whose units are fetched in their order.
func (p *Planner) wantStream(s *dataSet, n int32, next readahead.Prediction, at int64) {
	if next.From >= next.To {
		return
	}
	f := &s.files[n]
	for u := f.unitAt(next.From); u <= f.unitAt(next.To-1); u++ {
		due := p.dueAfter(max(0, s.rangeOf(u).Off-at))
		s.predict(u, next.Order.Next(due), gate.Stream, next.Strength)
	}
}

// wantUnit queues a unit that its reader will reach after lead more bytes.
func (p *Planner) wantUnit(s *dataSet, u int32, lead int64, model gate.Model, context uint8) {
	s.predict(u, p.dueAfter(lead), model, context)
}

// dueAfter returns when a reader is expected to have read lead more bytes.
func (p *Planner) dueAfter(lead int64) fabric.Instant {
	return p.now.Add(time.Duration(float64(p.link.Latency()) * float64(lead) / float64(p.link.Window(true)) * 4))
}

// predict queues a unit unless it is held or has been read.
func (s *dataSet) predict(u int32, due fabric.Instant, model gate.Model, context uint8) {
	f := &s.files[s.units[u].file]
	if un := &s.units[u]; un.slot == 0 && un.visit != f.visits {
		s.queue.push(prediction{due: due, unit: u, model: model, context: context, visit: f.visits})
	}
}

// wantRest queues the rest of a unit whose first bytes a reader is fetching.
func (p *Planner) wantRest(s *dataSet, u int32) {
	f := &s.files[s.units[u].file]
	s.queue.push(prediction{due: p.now, unit: u, model: gate.Stream, visit: f.visits, rest: true})
}
