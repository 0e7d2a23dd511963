package rights

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// This file decides how long a recall may take (A13), and what a silent session loses (A8). Silence
// costs a session. Who answers that it is flushing W has time as long as there is progress; who cannot
// flush loses that W alone.

// deadline is how long one recall of W may take.
type deadline struct {
	began fabric.Instant // when the recall was first sent
	heard fabric.Instant // of the last report
	due   fabric.Instant // less must be left before
	last  fabric.Instant // all must be done before
	left  int64          // the least that was reported
	idle  bool           // by its last report the node does not use it any more
}

func newDeadline(now fabric.Instant, l time.Duration) deadline {
	return deadline{began: now, heard: now, due: now.Add(ProgressWithin(l)), last: now.Add(FlushDeadline)}
}

// reported takes a node's word that it is still flushing.
func (t *Table) reported(now fabric.Instant, s *session, a Ack) {
	h := t.find(a.Ino, s)
	if h == nil || !h.recalled || a.Seq < h.seq {
		return
	}
	d := &h.flush
	d.heard, d.idle = now, a.Kept == 0
	if d.left == 0 || a.Left < d.left {
		d.left, d.due = a.Left, now.Add(ProgressWithin(t.cfg.Lease))
	}
}

// chase looks at the recalls that are out. stalled: hub or bucket take no uploads, which is not the
// nodes' fault.
func (t *Table) chase(now fabric.Instant, stalled bool, out []Effect) []Effect {
	passed := now.Sub(t.ticked)
	t.ticked = now
	for _, h := range t.recalls {
		h.s.awaited = h.s.awaited || h.recalled && !h.dropping || h.publishing
		if !h.recalled || h.dropping {
			continue
		}
		if d := &h.flush; stalled {
			d.due, d.last = d.due.Add(passed), d.last.Add(passed)
		}
		if !h.overdue {
			out = t.press(now, h, out)
		}
	}
	return out
}

// press asks more of who takes too long.
func (t *Table) press(now fabric.Instant, h *holder, out []Effect) []Effect {
	d := &h.flush
	switch {
	case now >= d.heard.Add(AckWithin(t.cfg.Lease)):
	case now < d.last && (h.right&W == 0 || now < d.due):
		return out
	case h.right&W == 0: // there is nothing to flush, whatever it reports
	case h.kind != Take: // what the node shares until it has flushed cannot be taken from it
		d.due = now.Add(ProgressWithin(t.cfg.Lease))
		d.last = d.due
		return t.recall(now, h, Take, out)
	case d.idle:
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

// forfeit says whether a session is to be expired: it is silent for longer than its lease, and
// somebody waits for it, or it is for a day.
func (t *Table) forfeit(now fabric.Instant, s *session) bool {
	awaited := s.awaited || s.retired
	s.awaited = false
	return s.expiring || now >= s.heard.Add(ExpireAfter(t.cfg.Lease)) && (awaited || now >= s.heard.Add(Courtesy))
}
