package names

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// Resolves reports whether a name can be resolved without the hub. An empty name asks about the directory itself.
func (t *Table) Resolves(dir fabric.Ino, name string) bool {
	if name == "" {
		return t.isSearchable(dir, t.now())
	}
	b, ok := t.Name(dir, name)
	return ok && (t.dirs[dir].complete || b.Ino == 0 || t.Valid(b.Ino, rights.R))
}

// Name returns what a name means, if that is cached.
func (t *Table) Name(dir fabric.Ino, name string) (b Binding, ok bool) {
	d := t.Dir(dir)
	if d == nil || t.isNameChanging(dir, name) {
		return b, false
	}
	e, ok := d.entries[name]
	return Binding{e.ino, e.cookie}, ok || d.complete
}

// Lookup is a lookup that has been sent to the hub.
type Lookup struct {
	replies uint64 // Table.replies then; our own changes that were answered since are newer than its reply
}

// BeginLookup must come before a lookup is sent.
func (t *Table) BeginLookup() Lookup { return Lookup{t.replies} }

// StoreLookup caches the reply to a lookup, and changes the attributes in found to those that clients see. accepted are those of
// the grants that the session's rights have accepted.
//
// It returns false if the last name predates one of the node's own changes while its attributes follow that change. The caller
// must then ask again.
func (t *Table) StoreLookup(ss *Session, l Lookup, grants, accepted []rights.Grant, found []namespace.Found) (ok bool) {
	grantedDirs := map[fabric.Ino]bool{}
	for _, g := range accepted {
		if g.Right&rights.D != 0 {
			t.ensureDir(g.Ino)
			grantedDirs[g.Ino] = true
		}
	}
	last := &found[len(found)-1]
	links := last.Inode.Nlink
	if ss == t.sess {
		t.storePath(l, found)
	}
	torn := last.Inode.Type != fabric.TypeDir && last.Inode.Nlink != links && t.replies != l.replies
	unpublished := unpublishedIn(grants)
	for i := range found {
		state := &found[i].Inode
		if grantedDirs[state.Ino] { // after a race with a rename, a grant may come without its state
			t.completeIfEmpty(state.Ino)
		}
		state.Attr = shownAttr(state.Attr, unpublished[state.Ino])
	}
	return !torn
}

// storePath caches the components of a lookup as far as rights cover them.
func (t *Table) storePath(l Lookup, found []namespace.Found) {
	dirIsCurrent := false // the previous component, which is this one's directory
	for i := range found {
		f := &found[i]
		d := t.Dir(f.Dir)
		nameIsCurrent := dirIsCurrent && d != nil && d.lastOwnChange <= l.replies
		if nameIsCurrent && f.Name != fabric.SnapshotDir {
			d.set(f.Name, entry{ino: f.Inode.Ino, cookie: f.Cookie, dirIver: found[i-1].Inode.Iver})
			t.recountDir(d)
		}
		if f.Inode.Ino == 0 {
			continue
		}
		dirIsCurrent = t.sess.observe(&f.Inode.Attr)
		f.Inode.Attr = t.store(t.sess, &f.Inode)
		if i > 0 {
			t.Ensure(f.Inode.Ino) // the name matters even without a right
			t.NoteName(f.Inode.Ino, f.Dir, f.Name)
		}
	}
	t.trimEntries()
}

// OpenWait is a call to the hub that a program has waited for to open a file. A lookup can bring the file's content, so
// that neither the open nor the reads after it wait.
type OpenWait struct {
	Began, Ended fabric.Instant
	Bytes        int64 // of the content that came with the reply
}

// NoteLookupWait leaves a lookup's wait for the open that may follow.
func (t *Table) NoteLookupWait(found *namespace.Found, began fabric.Instant) {
	n := t.inodes[found.Inode.Ino]
	if n == nil || found.Inode.Type != fabric.TypeFile {
		return
	}
	n.lookupWait = &OpenWait{began, t.now(), int64(len(found.Inode.Content.Inline))}
	for _, b := range found.Blobs {
		n.lookupWait.Bytes += int64(b.Ref.Len)
	}
}

// lookupToOpen is the longest that an open is taken to belong to the lookup before it.
const lookupToOpen = time.Second

// TakeLookupWait returns the wait of the lookup that has led to an open, or nil.
func (n *Inode) TakeLookupWait(opened fabric.Instant) *OpenWait {
	w := n.lookupWait
	n.lookupWait = nil
	if w == nil || opened.Sub(w.Ended) > lookupToOpen {
		return nil
	}
	return w
}
