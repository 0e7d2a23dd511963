package names

import (
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// Attr returns an inode's cached attributes, if they may be used. If exact is false, a directory's times, link count and size may
// predate a change of its names that is in flight.
func (t *Table) Attr(ino fabric.Ino, exact bool) (a fabric.Attr, ok bool) {
	n, now := t.inodes[ino], t.now()
	if !n.IsServable() || t.changing.attrs[ino] > 0 || !t.isSearchable(ino, now) {
		return a, false
	}
	if exact && t.isDirChanging(ino) {
		return a, false
	}
	t.Touch(n)
	return t.attrAt(n, now), true
}

// RightsForStat returns the rights to ask for when an inode's attributes are needed.
func (t *Table) RightsForStat(ino fabric.Ino) rights.Right {
	if n := t.inodes[ino]; n != nil && n.origin == justMade {
		return rights.R | rights.D
	}
	return rights.R
}

// Whole returns a complete inode as clients see it, if it may be used.
func (t *Table) Whole(ino fabric.Ino) (state namespace.Inode, ok bool) {
	n, now := t.inodes[ino], t.now()
	isCached := n.IsServable() && !n.state.Partial
	if !isCached || t.changing.attrs[ino] > 0 || !t.sess.Rights.Valid(now, ino, rights.R) {
		return state, false
	}
	t.Touch(n)
	state = n.state
	state.Attr = t.attrAt(n, now)
	return state, true
}

// IsReadable reports whether a file's cached content may be read. That includes the time of a recall, because nobody can change
// the file before our ack. n may be nil.
func (t *Table) IsReadable(n *Inode) bool {
	if n == nil || n.state.Partial {
		return false
	}
	if n.validity == stateRecalled {
		return t.sess.Rights.State(t.now()) != rights.Lapsed
	}
	return n.IsValid() && t.Valid(n.Ino, rights.R)
}

// isSearchable reports whether an inode's cached type, mode and owner may be used.
func (t *Table) isSearchable(ino fabric.Ino, now fabric.Instant) bool {
	return t.sess.Rights.Valid(now, ino, rights.R) || t.sess.Rights.Valid(now, ino, rights.D)
}

// AttrOf returns an inode's attributes as clients see them: with unpublished changes, and with the time for which they may be
// cached. It checks no right.
func (t *Table) AttrOf(n *Inode) fabric.Attr { return t.attrAt(n, t.now()) }

// attrAt is AttrOf for a caller that has read the clock, which costs a third of a cached call.
func (t *Table) attrAt(n *Inode, now fabric.Instant) fabric.Attr {
	a := n.state.Attr
	if n.File != nil {
		n.File.OverlayAttr(&a)
	}
	if t.sess.Rights.Valid(now, n.Ino, rights.R) {
		a.Fresh = t.sess.Rights.Until().Sub(now)
	}
	return a
}

// shownAttr returns the attributes that clients see, given those that came with a grant. A held file has only its number.
// The result must not reach the table, because a report's changes may never be published.
func shownAttr(a fabric.Attr, g rights.Grant) fabric.Attr {
	switch {
	case a.Fresh > 0: // another call has got a right since
	case g.Held:
		return fabric.Attr{Ino: a.Ino}
	case g.Report != nil:
		return g.Report.Over(a)
	}
	return a
}

// unpublishedIn returns, by inode, the grants that matter to shownAttr.
func unpublishedIn(grants []rights.Grant) map[fabric.Ino]rights.Grant {
	byIno := map[fabric.Ino]rights.Grant{}
	for _, g := range grants {
		if g.Held || g.Report != nil {
			byIno[g.Ino] = g
		}
	}
	return byIno
}

// WithoutContentXattr removes the xattr that describes the content, which any write invalidates.
func WithoutContentXattr(x []namespace.Xattr) []namespace.Xattr {
	for i := range x {
		if x[i].Name == fabric.ContentXattr {
			return append(append([]namespace.Xattr(nil), x[:i]...), x[i+1:]...)
		}
	}
	return x
}
