package rights

import (
	"cmp"

	"github.com/spokefs/spokefs/fabric"
)

// This file serves requests that need only the attributes of an inode that another node is writing. The writer reports
// them or publishes, and keeps W. The requester gets an answer without a right.
// See "Attributes of a file that is being written" in docs/design/coherence.md.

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

// peeks reports whether w needs only attributes.
func (w *want) peeks() bool { return !w.want.Wait && w.want.Right&W == 0 }

// peek answers w if the writer has answered a round that began after w arrived. Otherwise it begins one if it can.
func (t *Table) peek(now fabric.Instant, w *want, writer *holder, out []Effect) (bool, []Effect) {
	if w.writer == writer && w.round <= writer.published {
		g := Grant{Ino: w.i.ino, Epoch: w.s.epoch, Term: t.term, Report: writer.report}
		return true, append(out, GrantEffect{ID: w.id, Session: w.s.id, Grant: g})
	}
	w.peeking = true
	if writer.publishing || writer.dropping {
		return false, out // what is in progress may have begun before w arrived
	}
	writer.publishing = true
	writer.publishAsked = now
	writer.repeatAfter = PublishWithin
	writer.s.seq++ // distinguishes this round's ack from those of earlier rounds
	writer.round = writer.s.seq
	for _, x := range w.i.queue { // this round serves every request that has arrived so far
		if x.peeks() && x.writer != writer {
			x.writer, x.round = writer, writer.round
		}
	}
	t.trackRecall(writer)
	return false, append(out, t.publishOf(writer))
}

func (t *Table) publishOf(h *holder) RecallEffect {
	return RecallEffect{Session: h.s.id, Recall: Recall{Ino: h.i.ino, Kind: RecallReport, Seq: h.round, Term: t.term}}
}

// publishedBy handles the ack of a round. It returns false if the caller must process the ack further, because it
// answers something else or gives W up.
func (t *Table) publishedBy(h *holder, a Ack) bool {
	if h.publishing && a.Seq == h.round {
		h.publishing = false
		if a.Kept&W != 0 {
			h.published = h.round
			h.report = cmp.Or(a.Report, &Report{})
		}
	}
	return a.Kept&W != 0 // a round that was repeated has several acks
}

// repeatRounds asks again the writers that have not answered. A node ignores a round that meets another recall, which
// need not be one that ends its W.
func (t *Table) repeatRounds(now fabric.Instant, out []Effect) []Effect {
	for _, h := range t.recalls {
		if h.publishing && !h.dropping && now >= h.publishAsked.Add(h.repeatAfter) {
			h.repeatAfter *= 2 // a node that is merely slow must not be flooded
			out = append(out, t.publishOf(h))
		}
	}
	return out
}
