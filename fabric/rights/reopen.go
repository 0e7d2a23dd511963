package rights

import "github.com/spokefs/spokefs/fabric"

// A session outlives its process, and keeps its W rights. The new process reclaims W on its dirty files before it
// listens, ahead of all waiters. Otherwise another node could change a file between a write and its publish.

// reopened replaces the session of a dead process and restores its logged W rights. Everything else ends as with an
// expiry.
func (t *Table) reopened(now fabric.Instant, e Reopened, out []Effect) []Effect {
	old := t.session(e.Session, e.Epoch)
	if old == nil {
		return out
	}
	type drop struct {
		i    *inode
		sent bool // a DropW is being logged, and Dropped will follow
	}
	var drops []drop
	for h := old.oldest; h != nil; h = h.next {
		if h.dropping {
			drops = append(drops, drop{h.i, h.logging == 0})
		}
	}
	out, touched := t.remove(now, old, out)
	t.open(now, e.Session, e.Next, true)
	s := t.sessions[e.Session]
	s.replaying = true
	for _, ino := range e.W {
		t.restoreW(t.inode(ino), s)
	}
	for _, d := range drops {
		h := t.find(d.i.ino, s)
		switch {
		case d.sent:
			h = t.restoreW(t.inode(d.i.ino), s) // no new W may be logged before that DropW
			h.dropping = true
		case h != nil:
			h.dropping = true
			out = append(out, DropWEffect{Session: s.id, Ino: d.i.ino})
		}
	}
	for _, i := range touched {
		out = t.settle(now, i, out)
	}
	return t.unstall(now, out)
}

// restoreW records a W that is in the log.
func (t *Table) restoreW(i *inode, s *session) *holder {
	h := t.holder(i, s)
	h.seq, h.logged = s.seq, true
	t.setRight(h, W)
	s.interest.add(i.ino.Bucket())
	return h
}
