package rights

import (
	"iter"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// This file decides how long a recall may take. A silent holder loses its session. A holder that reports a flush has
// time as long as it makes progress, and otherwise loses only that W. See "Recall deadlines" in
// docs/internals/coherence.md.

// deadline tracks the progress of one recall.
type deadline struct {
	began  fabric.Instant
	heard  fabric.Instant // time of the last report
	due    fabric.Instant // progress must be reported before this
	last   fabric.Instant // the flush must finish before this
	left   int64          // the fewest bytes left in any report
	unused bool           // the last report said that the node no longer reads the file
}

func newDeadline(now fabric.Instant, l time.Duration) deadline {
	return deadline{began: now, heard: now, due: now.Add(ProgressWithin(l)), last: now.Add(FlushDeadline)}
}

// progressReported handles an ack that says that the node is still flushing.
func (t *Table) progressReported(now fabric.Instant, s *session, a Ack) {
	h := t.find(a.Ino, s)
	if h == nil || !h.recalled || a.Seq < h.seq {
		return
	}
	d := &h.flush
	d.heard, d.unused = now, a.Kept == 0
	if d.left == 0 || a.Left < d.left {
		d.left, d.due = a.Left, now.Add(ProgressWithin(t.cfg.Lease))
	}
}

// AwaitedRecalls yields each unanswered recall that holds up a request or a change: its session, and when it was sent.
func (t *Table) AwaitedRecalls() iter.Seq2[fabric.SessionID, fabric.Instant] {
	return func(yield func(fabric.SessionID, fabric.Instant) bool) {
		for _, h := range t.recalls {
			unanswered := h.recalled && !h.dropping
			awaited := len(h.i.queue) > 0 || len(h.i.changes) > 0
			if unanswered && awaited && !yield(h.s.id, h.flush.began) {
				return
			}
		}
	}
}

// HasOverdueRecall reports whether a session has not answered a recall in time, and so gets no renewals.
func (t *Table) HasOverdueRecall(id fabric.SessionID) bool {
	s := t.sessions[id]
	return s != nil && s.overdue > 0
}

// checkRecalls checks the deadlines of all outstanding recalls. If stalled, the hub or its bucket accepts no uploads,
// and that time does not count against the holders.
func (t *Table) checkRecalls(now fabric.Instant, stalled bool, out []Effect) []Effect {
	passed := now.Sub(t.ticked)
	t.ticked = now
	for _, h := range t.recalls {
		h.s.awaited = h.s.awaited || h.recalled && !h.dropping || h.hasPendingRound()
		if !h.recalled || h.dropping {
			continue
		}
		if d := &h.flush; stalled || h.right&W != 0 && now < h.s.excusedUntil {
			d.due, d.last = d.due.Add(passed), d.last.Add(passed)
		}
		if !h.overdue {
			out = t.enforceDeadline(now, h, out)
		}
	}
	return out
}

// enforceDeadline escalates a recall that is taking too long.
func (t *Table) enforceDeadline(now fabric.Instant, h *holder, out []Effect) []Effect {
	d := &h.flush
	switch {
	case now >= d.heard.Add(AckWithin(t.cfg.Lease)):
	case now < d.last && (h.right&W == 0 || now < d.due):
		return out
	case h.right&W == 0: // there is nothing to flush, whatever the node reports
	case h.kind != Take: // the node still reads the file, so tell it to stop before revoking W
		d.due = now.Add(ProgressWithin(t.cfg.Lease))
		d.last = d.due
		return t.recall(now, h, Take, out)
	case d.unused:
		h.dropping, h.kept = true, 0
		if h.logging > 0 {
			return out // Logged sends it
		}
		return append(out, DropWEffect{Session: h.s.id, Ino: h.i.ino, Revoked: true})
	}
	h.overdue = true
	h.s.overdue++
	return out
}

// shouldExpire reports whether a session has been silent for longer than its lease while somebody waits for it, or for
// longer than Courtesy.
func (t *Table) shouldExpire(now fabric.Instant, s *session) bool {
	awaited := s.awaited || s.retired
	s.awaited = false
	return s.expiring || now >= s.lastRenewal.Add(ExpireAfter(t.cfg.Lease)) && (awaited || now >= s.lastRenewal.Add(Courtesy))
}
