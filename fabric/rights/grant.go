package rights

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
)

// This file decides when wants and changes may proceed, and which rights to recall for them.

func (t *Table) wanted(now fabric.Instant, e Wanted, out []Effect) []Effect {
	s := t.session(e.Session, e.Epoch)
	if s == nil {
		return append(out, GrantEffect{ID: e.ID, Session: e.Session, Grant: Grant{Ino: e.Want.Ino}, Code: fabric.Fenced})
	}
	i := t.inode(e.Want.Ino)
	w := &want{id: e.ID, s: s, i: i, want: e.Want}
	if len(i.queue) >= t.cfg.MaxQueue {
		return append(out, GrantEffect{ID: e.ID, Session: s.id, Grant: Grant{Ino: i.ino}, Code: fabric.Unavailable})
	}
	if w.want.Wait && w.writesDir() && slices.ContainsFunc(i.queue, func(x *want) bool { return x.s != s && x.writesDir() }) {
		// The other node's turn would void the entries that this one has cached, and a queue would grow with the number of nodes.
		// This is an error, because an answer without a right would promise current attributes.
		return append(out, GrantEffect{ID: e.ID, Session: s.id, Grant: Grant{Ino: i.ino}, Code: fabric.Precondition})
	}
	if e.Want.Right&W != 0 {
		t.splitOthers(i, s)
		t.assumeOldHolders(i)
	}
	t.split(i.ino, s)
	t.wants[w.id] = w
	i.queue = append(i.queue, w)
	out = t.settle(now, i, out)
	t.coalesce(i, s)
	return out
}

func (w *want) writesDir() bool { return w.want.Right&(D|W) == D|W }

func (t *Table) withdrawn(now fabric.Instant, id uint64, out []Effect) []Effect {
	w := t.wants[id]
	if w == nil {
		return out
	}
	delete(t.wants, id)
	w.i.queue = slices.DeleteFunc(w.i.queue, func(x *want) bool { return x == w })
	return t.settle(now, w.i, out)
}

func (t *Table) changing(now fabric.Instant, e Changing, out []Effect) []Effect {
	s := t.session(e.Session, e.Epoch)
	if s == nil {
		return append(out, Proceed{ID: e.ID, Code: fabric.Fenced})
	}
	c := &change{id: e.ID, s: s}
	t.changes[c.id] = c
	for _, m := range e.Marks {
		i := t.inode(m.Ino)
		i.changes = append(i.changes, c)
		c.inodes = append(c.inodes, i)
		t.splitOthers(i, s)
		t.assumeOldHolders(i)
		n := len(out)
		for _, h := range i.holders.all {
			if h.s != s && h.right != 0 && !h.takesDelta(m) {
				out = t.recall(now, h, Take, out)
			}
		}
		if m.Dir && len(out) > n {
			t.countDirRecall(now, i)
		}
	}
	return t.proceed(now, c, t.invalidate(now, c, e.Marks, out))
}

// countDirRecall counts a recall on a directory, and pauses grants on it if recalls are frequent.
func (t *Table) countDirRecall(now fabric.Instant, i *inode) {
	if now >= i.window.Add(t.cfg.HotWindow) {
		i.window, i.recalls = now, 0
	}
	if i.recalls++; i.recalls >= t.cfg.HotRecalls {
		i.noGrantsUntil, i.recalls = now.Add(t.cfg.HotRest), 0
	}
	if !i.hot {
		i.hot = true
		t.hotDirs = append(t.hotDirs, i)
	}
}

// proceed lets c proceed if no other node has rights on its inodes.
func (t *Table) proceed(now fabric.Instant, c *change, out []Effect) []Effect {
	if c.proceeded {
		return out
	}
	if t.sessions[c.s.id] != c.s {
		c.proceeded = true
		return append(out, Proceed{ID: c.id, Code: fabric.Fenced})
	}
	if c.blocker != nil && c.waitsFor(c.blocker) {
		return out
	}
	var waits *inode
	for _, i := range c.inodes {
		for _, h := range i.holders.all {
			if !c.waitsFor(h) {
				continue
			}
			c.blocker = h // the last to be asked is likely the last to answer
			if c.sentTo(h) != nil {
				waits = i
				continue
			}
			// Recall again, because a holder that answered a shared recall of W still has R.
			out = t.recall(now, h, Take, out)
			if waits == nil {
				waits = i
			}
		}
	}
	if waits != nil {
		return t.notifyWaiting(c.s, waits, &c.notified, out)
	}
	c.proceeded = true
	return append(out, Proceed{ID: c.id})
}

// waitsFor reports whether c may not proceed before h has answered.
func (c *change) waitsFor(h *holder) bool {
	v := c.sentTo(h)
	return h.s != c.s && h.right != 0 && (v == nil || !v.acked)
}

func (t *Table) endChange(now fabric.Instant, id uint64, out []Effect) []Effect {
	c := t.changes[id]
	if c == nil {
		return out
	}
	delete(t.changes, id)
	out = t.recallUnpushed(now, c, out)
	for _, i := range c.inodes {
		i.changes = slices.DeleteFunc(i.changes, func(x *change) bool { return x == c })
	}
	for _, i := range c.inodes {
		out = t.settle(now, i, out)
	}
	return out
}

// settle advances the changes and wants that wait on i.
func (t *Table) settle(now fabric.Instant, i *inode, out []Effect) []Effect {
	for _, c := range i.changes {
		out = t.proceed(now, c, out)
	}
	blocked := false // by an earlier want: first come, first served
	kept := i.queue[:0]
	for _, w := range i.queue {
		var done bool
		if done, out = t.tryGrant(now, w, blocked, out); done {
			delete(t.wants, w.id)
			continue
		}
		blocked = blocked || !w.peeking
		kept = append(kept, w)
	}
	clear(i.queue[len(kept):])
	i.queue = kept
	t.dropIfEmpty(i)
	return out
}

// tryGrant answers w and reports true, or recalls the conflicting rights and reports false.
func (t *Table) tryGrant(now fabric.Instant, w *want, blocked bool, out []Effect) (bool, []Effect) {
	s, i := w.s, w.i
	if t.sessions[s.id] != s || s.expiring {
		return true, append(out, GrantEffect{ID: w.id, Session: s.id, Grant: Grant{Ino: i.ino}, Code: fabric.Fenced})
	}
	var writer *holder
	for _, h := range i.mayConflict(R) {
		if h.s != s && h.right&W != 0 {
			writer = h
		}
	}
	own := i.holders.of(s)
	if s.replaying && w.want.Right&W != 0 && own != nil && own.right&W != 0 && !own.dropping {
		return true, t.answer(w, w.want.Right, out) // a restarted node reclaims its own W
	}
	if writer != nil && w.peeks() {
		done, out := t.peek(now, w, writer, out)
		if !done {
			out = t.notifyWaiting(s, i, &w.notified, out)
		}
		return done, out
	}
	if own != nil && own.recalled && (own.right&W == 0 || w.want.Urgent) && writer == nil && w.want.Right&W == 0 {
		// The node's ack waits for its kernels, and they wait for reads in flight, of which this may be one.
		return true, t.answer(w, 0, out)
	}
	if len(i.changes) > 0 {
		// A pending change prevents grants but not reads, unless another node has uncommitted writes.
		if !w.want.Wait && writer == nil {
			return true, t.answer(w, 0, out)
		}
		return false, t.notifyWaiting(s, i, &w.notified, out)
	}
	if blocked || own != nil && (own.recalled || own.dropping) {
		return false, t.notifyWaiting(s, i, &w.notified, out)
	}
	if clear, more := t.recallConflicting(now, w, out); !clear {
		return false, t.notifyWaiting(s, i, &w.notified, more)
	}
	if s.droppingInterest != nil && s.droppingInterest.has(i.ino.Bucket()) {
		t.stall(i)
		return false, out
	}
	right := w.want.Right
	if now < i.noGrantsUntil && right&W == 0 {
		right = 0
	}
	if own == nil || own.right == 0 {
		if s.rights >= t.cfg.MaxRights {
			right = 0
		}
	}
	if s.overdue > 0 {
		right = 0
	}
	if right != 0 {
		t.assertNoConflict(i, s, right)
	}
	return true, t.answer(w, right, out)
}

// mayConflict returns the holders whose rights may conflict with right. For R and D there are none without a writer.
func (i *inode) mayConflict(right Right) []*holder {
	if right&W == 0 && i.writers == 0 {
		return nil
	}
	return i.holders.all
}

// recallConflicting recalls other nodes' rights that conflict with w, and reports whether there were none.
func (t *Table) recallConflicting(now fabric.Instant, w *want, out []Effect) (bool, []Effect) {
	kind := Shared
	if w.want.Right&W != 0 {
		kind = Take
	}
	ok := true
	for _, h := range w.i.mayConflict(w.want.Right) {
		if h.s == w.s || h.right == 0 || kind == Shared && h.right&W == 0 {
			continue
		}
		ok = false
		if kind == Shared {
			w.recalledWriter = h
		}
		out = t.recall(now, h, kind, out)
	}
	return ok, out
}

// answer grants right, which may be 0, and records it before the node can hear of it.
func (t *Table) answer(w *want, right Right, out []Effect) []Effect {
	g := Grant{Ino: w.i.ino, Right: right, Epoch: w.s.epoch, Term: t.term}
	g.OpenElsewhere = w.findsOpen()
	if right != 0 {
		h := t.holder(w.i, w.s)
		t.give(h, right)
		if right&W != 0 {
			h.logging++
		}
		g.Seq = h.seq
	}
	return append(out, GrantEffect{ID: w.id, Session: w.s.id, Grant: g,
		Interest: right != 0 && right&W == 0 && !w.s.interest.has(g.Ino.Bucket())})
}

// findsOpen returns Grant.OpenElsewhere.
func (w *want) findsOpen() bool {
	if w.want.Right&W != 0 {
		return slices.ContainsFunc(w.i.holders.all, func(h *holder) bool { return h.s != w.s && h.open })
	}
	return w.recalledWriter != nil && w.recalledWriter.open
}

func (t *Table) give(h *holder, right Right) {
	h.s.seq++
	h.seq = h.s.seq
	t.setRight(h, h.right|right)
	h.assumed &^= right
	t.unlink(h)
	t.link(h)
}

// recall recalls h's rights, unless a recall at least as strong is outstanding.
func (t *Table) recall(now fabric.Instant, h *holder, kind RecallKind, out []Effect) []Effect {
	if h.dropping || h.recalled && (h.kind == Take || kind == h.kind) {
		return out
	}
	if !h.recalled {
		h.recalled, h.flush = true, newDeadline(now, t.cfg.Lease)
	} else { // the recall is stronger now, and the node needs time to hear of it
		heard := now.Add(AckWithin(t.cfg.Lease))
		h.flush.due, h.flush.last = max(h.flush.due, heard), max(h.flush.last, heard)
	}
	h.kind = kind
	t.trackRecall(h)
	return append(out, t.recallOf(h))
}

func (t *Table) trackRecall(h *holder) {
	if !h.listed {
		h.listed = true
		t.recalls = append(t.recalls, h)
	}
}

func (t *Table) recallOf(h *holder) RecallEffect {
	return RecallEffect{Session: h.s.id, Recall: Recall{Ino: h.i.ino, Kind: h.kind, Seq: h.seq, Term: t.term}}
}

// notifyWaiting reports, once per request, that s is waiting for other nodes.
func (t *Table) notifyWaiting(s *session, i *inode, notified *bool, out []Effect) []Effect {
	if *notified {
		return out
	}
	*notified = true
	return append(out, WaitingEffect{Session: s.id, Ino: i.ino})
}
