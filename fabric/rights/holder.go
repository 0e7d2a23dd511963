package rights

import "github.com/spokefs/spokefs/fabric"

// This file handles the return of rights, and keeps the lists of holders. A holder is what one session has of one inode.
// R and D end when the node says so. W is also in the Raft log, so it takes two more events: Logged or Undone after its
// grant, and Dropped after its return. The handlers append the effects of an event to out.

// acked handles a node's answer to an invalidation or a recall, or its report that it is still flushing.
func (t *Table) acked(now fabric.Instant, e Acked, out []Effect) []Effect {
	s := t.session(e.Session, e.Epoch)
	if s == nil {
		return out
	}
	if e.Ack.Change != 0 {
		return t.invalidated(now, s, e.Ack, out)
	}
	if e.Ack.Left > 0 {
		t.progressReported(now, s, e.Ack)
		return out
	}
	h := t.find(e.Ack.Ino, s)
	answersRound := h != nil && h.endRound(e.Ack) // such an ack may give up W too
	if h != nil && e.Ack.Kept&W != 0 {            // a round that was repeated has several acks
		return t.settle(now, h.i, out)
	}
	if h == nil || !h.recalled && !answersRound || e.Ack.Seq < h.seq {
		// This answers an older recall. If it says that the file is open, believe it anyway: too many holders are
		// harmless.
		if h != nil && e.Ack.Open {
			h.open = true
		}
		if answersRound {
			return t.settle(now, h.i, out) // the round is not satisfied, so ask again
		}
		return out
	}
	h.open = e.Ack.Open
	return t.reduce(now, h, e.Ack.Kept, out)
}

// released takes back the rights that a node returns unasked. Without any, the node has closed the file.
func (t *Table) released(now fabric.Instant, e Released, out []Effect) []Effect {
	s := t.session(e.Session, e.Epoch)
	if s == nil {
		return out
	}
	h := t.find(e.Grant.Ino, s)
	if h == nil {
		return out
	}
	if e.Grant.Right == 0 {
		h.open = false
		t.dropHolderIfEmpty(h)
		t.dropIfEmpty(h.i)
		return out
	}
	if e.Grant.Seq < h.seq {
		return out // the node has, or will get, a newer grant
	}
	return t.reduce(now, h, ^e.Grant.Right, out)
}

// reduce reduces h's rights to kept. W ends only once the log has dropped it.
func (t *Table) reduce(now fabric.Instant, h *holder, kept Right, out []Effect) []Effect {
	have := h.right
	if have&W != 0 {
		have |= R
	}
	kept &= have
	h.assumed = 0
	if h.right&W == 0 || kept&W != 0 {
		t.setRight(h, kept)
		return t.afterReduce(now, h, out)
	}
	if h.dropping {
		h.kept &= kept // acks can overtake each other, and nothing was granted in between
		return out
	}
	h.dropping, h.kept = true, kept
	if h.logging > 0 {
		return out // DropW must follow GrantW, so Logged sends it
	}
	return append(out, DropWEffect{Session: h.s.id, Ino: h.i.ino})
}

// afterReduce ends h's recall if it has given up enough, and advances the waiters.
func (t *Table) afterReduce(now fabric.Instant, h *holder, out []Effect) []Effect {
	i := h.i
	if h.right == 0 || h.kind == Shared && h.right&W == 0 {
		t.endRecall(h)
	}
	t.dropHolderIfEmpty(h)
	return t.settle(now, i, out)
}

func (t *Table) endRecall(h *holder) {
	h.recalled = false
	if h.overdue {
		h.overdue = false
		h.s.overdue--
	}
}

// logged notes that a grant of W is committed, and starts to drop it if the node has returned it meanwhile.
func (t *Table) logged(e Logged, out []Effect) []Effect {
	s := t.sessions[e.Session]
	if s == nil {
		return out
	}
	h := t.find(e.Ino, s)
	if h == nil || h.logging == 0 {
		return out
	}
	h.logging--
	h.logged = true
	s.interest.add(e.Ino.Bucket())
	if h.dropping && h.logging == 0 {
		out = append(out, DropWEffect{Session: s.id, Ino: e.Ino})
	}
	return out
}

// undone takes back one grant of W. W stays if another grant has logged it or still may.
func (t *Table) undone(now fabric.Instant, e Undone, out []Effect) []Effect {
	s := t.sessions[e.Session]
	if s == nil {
		return out
	}
	h := t.find(e.Ino, s)
	if h == nil || h.logging == 0 {
		return out
	}
	h.logging--
	switch {
	case h.logging > 0:
		return out
	case h.logged && h.dropping:
		return append(out, DropWEffect{Session: s.id, Ino: e.Ino})
	case h.logged:
		return out
	}
	right := h.right &^ W
	if h.dropping {
		right = h.kept
	}
	h.dropping = false
	t.setRight(h, right)
	return t.afterReduce(now, h, out)
}

// created grants W on a new inode. The command that made the inode has already logged it.
func (t *Table) created(_ fabric.Instant, e Created, out []Effect) []Effect {
	s := t.session(e.Session, e.Epoch)
	if s == nil {
		return append(out, GrantEffect{ID: e.ID, Session: e.Session, Grant: Grant{Ino: e.Ino}, Code: fabric.Fenced})
	}
	h := t.holder(t.inode(e.Ino), s)
	t.give(h, W)
	h.logged = true
	s.interest.add(e.Ino.Bucket())
	out = append(out, GrantEffect{ID: e.ID, Session: s.id,
		Grant: Grant{Ino: e.Ino, Right: W, Seq: h.seq, Epoch: s.epoch, Term: t.term}})
	if h.recalled && !h.dropping {
		// The command was repeated and its first W is already being recalled. An ack of that recall would not cover
		// this grant.
		out = append(out, t.recallOf(h))
	}
	return out
}

// dropped reduces W to what the ack kept or, if there was no ack yet, to R.
func (t *Table) dropped(now fabric.Instant, e Dropped, out []Effect) []Effect {
	s := t.sessions[e.Session]
	if s == nil {
		return out
	}
	h := t.find(e.Ino, s)
	if h == nil || h.right&W == 0 {
		return out
	}
	h.logged = false
	if h.logging > 0 {
		return out // a new grant of W is being logged
	}
	if h.dropping {
		h.dropping = false
		t.setRight(h, h.kept)
		return t.afterReduce(now, h, out)
	}
	t.setRight(h, h.right&^W|R)
	if !h.recalled {
		return t.settle(now, h.i, out)
	}
	return out // the node may serve reads until its ack, which ends the recall
}

func (t *Table) inode(ino fabric.Ino) *inode {
	i := t.inodes[ino]
	if i == nil {
		i = &inode{ino: ino}
		t.inodes[ino] = i
		t.countInSnapshot(ino, 1)
	}
	return i
}

// find returns the holder of s on an inode, or nil. It splits it out of a read range if necessary.
func (t *Table) find(ino fabric.Ino, s *session) *holder {
	if i := t.inodes[ino]; i != nil {
		if h := i.holders.of(s); h != nil {
			return h
		}
	}
	return t.split(ino, s)
}

// holder is like find, but adds a holder if there is none.
func (t *Table) holder(i *inode, s *session) *holder {
	if h := i.holders.of(s); h != nil {
		return h
	}
	if h := t.split(i.ino, s); h != nil {
		return h
	}
	return t.newHolder(i, s)
}

func (t *Table) newHolder(i *inode, s *session) *holder {
	h := &holder{s: s, i: i}
	i.holders.add(h)
	s.holdersIn[i.ino.Bucket()]++
	t.link(h)
	return h
}

// setRight sets h's rights and updates the counts.
func (t *Table) setRight(h *holder, r Right) {
	switch {
	case h.right == 0 && r != 0:
		h.s.rights++
		t.granted++
	case h.right != 0 && r == 0:
		h.s.rights--
		t.granted--
	}
	switch {
	case h.right&W == 0 && r&W != 0:
		h.i.writers++
	case h.right&W != 0 && r&W == 0:
		h.i.writers--
	}
	if r != 0 {
		for _, c := range h.i.changes {
			c.blocker = nil // h may need another recall
		}
	}
	h.right = r
	if r&W == 0 {
		h.abandonRounds()
	}
}

// link appends h to its session's list, as the newest.
func (t *Table) link(h *holder) {
	h.prev, h.next = h.s.newest, nil
	if h.prev != nil {
		h.prev.next = h
	} else {
		h.s.oldest = h
	}
	h.s.newest = h
}

func (t *Table) unlink(h *holder) {
	if h.prev != nil {
		h.prev.next = h.next
	} else {
		h.s.oldest = h.next
	}
	if h.next != nil {
		h.next.prev = h.prev
	} else {
		h.s.newest = h.prev
	}
	h.prev, h.next = nil, nil
}

// dropHolderIfEmpty forgets h if it has no rights, open file or pending work.
func (t *Table) dropHolderIfEmpty(h *holder) {
	if h.right != 0 || h.open || h.recalled || h.dropping || h.logging > 0 {
		return
	}
	h.i.holders.remove(h.s)
	h.s.holdersIn[h.i.ino.Bucket()]--
	t.unlink(h)
}

// dropIfEmpty forgets i if nothing refers to it.
func (t *Table) dropIfEmpty(i *inode) {
	if len(i.holders.all) == 0 && len(i.changes) == 0 && len(i.queue) == 0 && !i.stalled && !i.hot &&
		t.inodes[i.ino] == i {
		delete(t.inodes, i.ino)
		t.countInSnapshot(i.ino, -1)
	}
}
