package names

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// Acquired is the hub's reply about one inode.
type Acquired struct {
	Grant    rights.Grant
	Accepted bool // by the session's rights
	// ForStat asks for attributes that include what the inode's writer at another node has reported.
	ForStat bool
}

// StoreAcquired caches an inode that has come with a grant, and changes its attributes to those that clients see.
func (t *Table) StoreAcquired(ss *Session, state *namespace.Inode, reply Acquired) {
	g, ino := reply.Grant, state.Ino
	state.Attr = t.store(ss, state)
	if reply.ForStat {
		state.Attr = shownAttr(state.Attr, g)
	}
	if g.Held || g.Report != nil {
		state.Xattrs = WithoutContentXattr(state.Xattrs)
	}
	if reply.Accepted && g.Right&rights.Sole != 0 && t.IsExclusive(ino) {
		n := t.Ensure(ino)
		n.ownership = max(n.ownership, notOpenElsewhere)
	}
	if g.Right&rights.W != 0 {
		t.Ensure(ino).ReadElsewhere = g.OpenElsewhere
	} else if g.OpenElsewhere {
		t.Ensure(ino).WriterOpen = true
	}
	if ss.Holds(ino, rights.D) {
		t.ensureDir(ino)
	}
	if reply.Accepted && g.Right&rights.D != 0 {
		t.completeIfEmpty(ino)
	}
}

// store caches an inode's state if R or W is held and no newer version has been seen. It returns the attributes as
// clients see them.
func (t *Table) store(ss *Session, state *namespace.Inode) fabric.Attr {
	isNewest := ss.observe(&state.Attr)
	if ss != t.sess || !ss.Holds(state.Ino, rights.R|rights.W) {
		return state.Attr
	}
	n := t.Ensure(state.Ino)
	overtaken := n.IsValid() && (!isNewest || n.state.Iver > state.Iver) // by the reply to one of our own changes
	addsNothing := n.IsWhole() && n.state.Iver == state.Iver && state.Partial
	if overtaken || addsNothing {
		return t.AttrOf(n)
	}
	wouldLoseContent := n.IsValid() && state.Partial && ss.Holds(state.Ino, rights.W) // under W, reads must never need the hub
	if !isNewest || wouldLoseContent {
		a := state.Attr
		if n.File != nil {
			n.File.OverlayAttr(&a)
		}
		return a
	}
	n.validity = stateValid
	n.state = *state
	t.recount(n)
	if n.File != nil {
		n.File.Rebase(&n.state)
	}
	return t.AttrOf(n)
}

// updateAttr updates the attributes of a cached inode if a is newer.
func (t *Table) updateAttr(a *fabric.Attr) {
	if a.Ino == 0 {
		return
	}
	isNewest := t.sess.observe(a)
	n := t.inodes[a.Ino]
	if !isNewest || !n.IsValid() || n.state.Iver >= a.Iver {
		return
	}
	if n.state.Type == fabric.TypeFile && a.Size != n.state.Size && n.File == nil {
		n.Invalidate() // the content has changed too, so the whole inode must be fetched
		return
	}
	n.state.Attr = *a
	if n.File != nil {
		n.File.NoteHubChange(a)
	}
}

// StorePublished gives a valid file the content that the node has published. a is the hub's reply.
func (t *Table) StorePublished(n *Inode, a fabric.Attr, published namespace.Content) {
	if newer := n.state.Attr; newer.Iver > a.Iver { // a rename or link was answered first
		newer.Size = a.Size
		newer.Used = a.Used
		newer.Mtime = a.Mtime
		a = newer
	}
	n.state.Attr = a
	n.state.Content = published // Partial stays: xattrs may have changed meanwhile
	n.state.Xattrs = WithoutContentXattr(n.state.Xattrs)
	t.recount(n)
}

// StoreUnheld replaces the state of an inode on which the node may have no right. It does not make the state valid.
func (t *Table) StoreUnheld(ino fabric.Ino, state *namespace.Inode) *Inode {
	n := t.Ensure(ino)
	n.state = *state
	t.recount(n)
	return n
}
