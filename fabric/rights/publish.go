package rights

import "github.com/spokefs/spokefs/fabric"

// This file serves requests that need only the attributes of an inode that another node is writing. The writer
// publishes and keeps W, and the requester gets an answer without a right.
// See "Attributes of a file that is being written" in docs/internals/coherence.md.

// peeks reports whether w is such a request.
func (w *want) peeks() bool { return !w.want.Wait && w.want.Right&W == 0 }

// peek answers w if the writer has published since w arrived, or if the writer is too slow. Otherwise it asks the
// writer to publish.
func (t *Table) peek(now fabric.Instant, w *want, writer *holder, out []Effect) (bool, []Effect) {
	w.due = min(w.since, writer.flushingSince(now)).Add(publishWait)
	if w.writer == writer && w.round <= writer.published || now >= w.due {
		return true, t.answer(w, 0, out)
	}
	if !w.listed {
		w.listed = true
		t.peeking = append(t.peeking, w)
	}
	if writer.publishing || writer.recalled || writer.dropping {
		return false, out // the flush in progress may have begun before w arrived
	}
	writer.publishing, writer.publishAsked = true, now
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

// flushingSince returns the time of the oldest request to flush that h has not completed, or now if there is none.
//
// All requests that meet one slow flush share its deadline. A single stat is several requests (a lookup, a getattr,
// an NFS retry), and with a deadline for each it would last as long as the upload.
func (h *holder) flushingSince(now fabric.Instant) fabric.Instant {
	since := now
	if h.publishing {
		since = h.publishAsked
	}
	if h.recalled {
		since = min(since, h.flush.began)
	}
	return since
}

func (t *Table) publishOf(h *holder) RecallEffect {
	return RecallEffect{Session: h.s.id, Recall: Recall{Ino: h.i.ino, Kind: RecallPublish, Seq: h.round, Term: t.term}}
}

// publishedBy handles the ack of a RecallPublish. It returns false if the caller must process the ack further,
// because it answers something else or gives W up.
func (t *Table) publishedBy(h *holder, a Ack) bool {
	if !h.publishing || a.Seq != h.round {
		return false
	}
	h.publishing = false
	if a.Kept&W != 0 {
		h.published = h.round
	}
	return a.Kept&W != 0
}

// answerOverduePeeks answers the requests whose writer has not published in time.
func (t *Table) answerOverduePeeks(now fabric.Instant, out []Effect) []Effect {
	left := t.peeking[:0]
	var late []*inode
	for _, w := range t.peeking {
		switch {
		case t.wants[w.id] != w:
		case now >= w.due:
			late = append(late, w.i)
			left = append(left, w) // it keeps waiting if the slow writer has been replaced
		default:
			left = append(left, w)
		}
	}
	clear(t.peeking[len(left):])
	t.peeking = left
	for _, i := range late {
		out = t.settle(now, i, out)
	}
	return out
}
