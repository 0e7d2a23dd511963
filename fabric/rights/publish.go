package rights

import (
	"cmp"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// This file serves requests about an inode that another node is writing, without taking that node's W. The writer reports its
// attributes or publishes, and the requester gets an answer without a right. See "Attributes of a file that is being written"
// and "Following a log" in docs/internals/coherence.md.

// Report has an inode's attributes as the clients of its writer see them. The zero value means that the hub has them.
type Report struct {
	Attr fabric.Attr
	Base uint64 // the change attribute without the unpublished writes
}

// Over returns the attributes to show, given those that the hub has had at some time after the report.
func (r *Report) Over(committed fabric.Attr) fabric.Attr {
	a := r.Attr
	a.Fresh = 0
	if committed.Iver <= r.Base {
		return a
	}
	// The writer did not know the result of some command yet, which others may have seen. The change attribute stays
	// with the size that it belongs to.
	dropped := (fabric.ModeSetuid | fabric.ModeSetgid) &^ a.Mode // by an unpublished write
	a.Mode = committed.Mode &^ dropped
	a.UID = committed.UID
	a.GID = committed.GID
	a.Nlink = committed.Nlink
	a.Parent = committed.Parent
	a.Ctime = max(a.Ctime, committed.Ctime)
	return a
}

// rounds is how the hub asks one writer for reports, or for publishes. A writer has one round of each kind at a time, so that no
// report waits for an upload.
type rounds struct {
	kind     RecallKind // RecallReport or RecallPublish
	latest   uint64     // the seq of the latest round
	pending  bool       // the writer has not answered that round
	answered uint64     // the seq of the latest round that the writer has answered and kept W
	report   *Report    // that answer

	asked       fabric.Instant // when the latest round began
	repeatAfter time.Duration  // counted from then
}

// roundsOf returns h's rounds of a kind. The pointer is valid until the next call.
func (h *holder) roundsOf(kind RecallKind) *rounds {
	i := slices.IndexFunc(h.rounds, func(r rounds) bool { return r.kind == kind })
	if i < 0 {
		i = len(h.rounds)
		h.rounds = append(h.rounds, rounds{kind: kind})
	}
	return &h.rounds[i]
}

func (h *holder) hasPendingRound() bool {
	return slices.ContainsFunc(h.rounds, func(r rounds) bool { return r.pending })
}

// peeks reports whether w can be answered while another node keeps W.
func (w *want) peeks() bool { return !w.want.Wait && w.want.Right&W == 0 }

// asksFor returns what a want that peeks needs of the writer.
func (w *want) asksFor() RecallKind {
	if w.want.Content {
		return RecallPublish
	}
	return RecallReport
}

// peek answers w if the writer has answered a round that began after w arrived. Otherwise it begins one if it can.
func (t *Table) peek(now fabric.Instant, w *want, writer *holder, out []Effect) (bool, []Effect) {
	r := writer.roundsOf(w.asksFor())
	if w.writer == writer && w.round <= r.answered {
		g := Grant{Ino: w.i.ino, Epoch: w.s.epoch, Term: t.term, Report: r.report}
		return true, append(out, GrantEffect{ID: w.id, Session: w.s.id, Grant: g})
	}
	w.peeking = true
	if r.pending || writer.dropping {
		return false, out // what is in progress may have begun before w arrived
	}
	writer.s.seq++ // distinguishes this round's ack from those of other rounds
	r.latest, r.pending = writer.s.seq, true
	r.asked, r.repeatAfter = now, PublishWithin
	for _, x := range w.i.queue { // this round serves every request of its kind that has arrived so far
		if x.peeks() && x.asksFor() == r.kind && x.writer != writer {
			x.writer, x.round = writer, r.latest
		}
	}
	t.trackRecall(writer)
	return false, append(out, t.recallFor(writer, r))
}

func (t *Table) recallFor(h *holder, r *rounds) RecallEffect {
	return RecallEffect{Session: h.s.id, Recall: Recall{Ino: h.i.ino, Kind: r.kind, Seq: r.latest, Term: t.term}}
}

// endRound ends the pending round that an ack answers, and reports whether there was one.
func (h *holder) endRound(a Ack) bool {
	for i := range h.rounds {
		if r := &h.rounds[i]; r.pending && a.Seq == r.latest {
			r.pending = false
			if a.Kept&W != 0 {
				r.answered, r.report = r.latest, cmp.Or(a.Report, &Report{})
			}
			return true
		}
	}
	return false
}

// abandonRounds is for a holder that has lost W.
func (h *holder) abandonRounds() {
	for i := range h.rounds {
		h.rounds[i].pending = false
	}
}

// resendRounds repeats h's pending rounds.
func (t *Table) resendRounds(h *holder, out []Effect) []Effect {
	for i := range h.rounds {
		if r := &h.rounds[i]; r.pending {
			out = append(out, t.recallFor(h, r))
		}
	}
	return out
}

// repeatRounds asks again the writers that have not answered. A node ignores a round that meets another recall, which
// need not be one that ends its W.
func (t *Table) repeatRounds(now fabric.Instant, out []Effect) []Effect {
	for _, h := range t.recalls {
		for i := range h.rounds {
			if r := &h.rounds[i]; r.pending && !h.dropping && now >= r.asked.Add(r.repeatAfter) {
				r.repeatAfter *= 2 // a node that is merely slow must not be flooded
				out = append(out, t.recallFor(h, r))
			}
		}
	}
	return out
}
