package namespace

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/internal/parkname"
	"github.com/spokefs/spokefs/storage"
)

// Publish makes a content the file's current one. The times are those that the spoke showed its clients, but ctime
// never goes back. The session must have W or the dirty marker. If nobody has either, Base must be the inode's version. The root
// must be the inode's own, or be indexed and pinned by this session, and must cover exactly the size.
type Publish struct {
	Ino      fabric.Ino
	Base     uint64 // the newest version that the spoke knows; Ctime accounts for changes up to it
	Content  Content
	Mtime    fabric.Time
	Atime    fabric.Time // 0 leaves it unchanged
	Ctime    fabric.Time
	Changes  uint64 // by how much the spoke has advanced the change attribute; at least 1 is counted
	KillPriv bool   // drop setuid and setgid as a write does
	DropW    bool   // give W back in the same command
	// Unheld means that the session lacked W when the flush began, so Base is compared even if it has W now.
	Unheld bool
}

func (*Publish) opcode() Opcode { return opPublish }

func (o *Publish) put(w *writer) {
	w.uint(uint64(o.Ino))
	w.uint(o.Base)
	w.content(&o.Content)
	w.int(int64(o.Mtime))
	w.int(int64(o.Atime))
	w.int(int64(o.Ctime))
	w.uint(o.Changes)
	w.bool(o.KillPriv)
	w.bool(o.DropW)
	w.bool(o.Unheld)
}

func (o *Publish) get(r *reader) {
	o.Ino, o.Base, o.Content = fabric.Ino(r.uint()), r.uint(), r.content()
	o.Mtime, o.Atime, o.Ctime = fabric.Time(r.int()), fabric.Time(r.int()), fabric.Time(r.int())
	o.Changes = r.uint()
	o.KillPriv, o.DropW, o.Unheld = r.bool(), r.bool(), r.bool()
}

// Clone gives Dst a content made from other files, each of which must still be at its version.
type Clone struct {
	Dst     fabric.Ino
	Base    uint64 // Dst's iver, or 0 under W
	Content Content
	Sources []Source
	Mtime   fabric.Time
}

func (*Clone) opcode() Opcode { return opClone }

func (o *Clone) put(w *writer) {
	w.uint(uint64(o.Dst))
	w.uint(o.Base)
	w.content(&o.Content)
	w.uint(uint64(len(o.Sources)))
	for _, s := range o.Sources {
		w.uint(uint64(s.Ino))
		w.uint(s.Iver)
	}
	w.int(int64(o.Mtime))
}

func (o *Clone) get(r *reader) {
	o.Dst, o.Base, o.Content = fabric.Ino(r.uint()), r.uint(), r.content()
	for range r.count(2) {
		o.Sources = append(o.Sources, Source{fabric.Ino(r.uint()), r.uint()})
	}
	o.Mtime = fabric.Time(r.int())
}

// Source is an inode at a version.
type Source struct {
	Ino  fabric.Ino
	Iver uint64
}

// checkContent checks that a content is consistent, and that its root is an indexed manifest node that covers exactly
// its size.
func (m *machine) checkContent(c *Content) fabric.Code {
	if c.Size < 0 || c.Used < 0 || c.Used > c.Size {
		return fabric.Invalid
	}
	if c.Size > fabric.MaxFileSize {
		return fabric.TooBig
	}
	if c.Inline != nil {
		if len(c.Inline) > fabric.MaxInline || int64(len(c.Inline)) != c.Size || !c.Root.IsZero() {
			return fabric.Invalid
		}
		return fabric.OK
	}
	if c.Root.IsZero() {
		if c.Used != 0 {
			return fabric.Invalid
		}
		return fabric.OK
	}
	s, ok := getStored(m.v, c.Root)
	if !ok || s.kind != storage.Node || s.sum != uint64(c.Size) {
		return fabric.Invalid
	}
	return fabric.OK
}

// storeContent sets an inode's content, stores the inode and updates the usage counts.
func (m *machine) storeContent(n *node, c Content) {
	m.charge(n.Tree, c.Used-n.Used, 0)
	switch {
	case c.Inline != nil:
		m.v.Set(inoKey(keyInline, n.Ino), c.Inline)
	case n.Content.Inline != nil:
		m.v.Delete(inoKey(keyInline, n.Ino))
	}
	n.Content = c
	if n.Type == fabric.TypeFile {
		n.Size, n.Used = c.Size, c.Used
	}
	m.put(n)
}

// dropContentXattr removes the xattrs that describe the content, after the content has changed.
func (m *machine) dropContentXattr(n *node) {
	n.xattrs(m.v)
	had := len(n.Xattrs)
	n.Xattrs = slices.DeleteFunc(n.Xattrs, func(x Xattr) bool {
		saysContentIsMissing := x.Name == parkname.IncompleteXattr && string(x.Value) == parkname.NoRanges
		return x.Name == fabric.ContentXattr || m.inGroup && saysContentIsMissing
	})
	if len(n.Xattrs) < had {
		m.storeXattrs(n)
	}
}

// hasContent reports whether c is what n holds already.
func (m *machine) hasContent(n *node, c *Content) bool {
	if n.Size != c.Size || n.Content.Root != c.Root || (n.Content.Inline == nil) != (c.Inline == nil) {
		return false
	}
	if c.Inline == nil {
		return true
	}
	n.inline(m.v)
	return string(n.Content.Inline) == string(c.Inline)
}

// beginContentChange returns a file whose content this session may change, or else nil with the reason in res.Code. It records that
// the session overtakes a node that has lost W, even if the caller then refuses the change.
func (m *machine) beginContentChange(ino fabric.Ino, base uint64, res *OpResult) *node {
	n, ok := getNode(m.v, ino)
	if !ok {
		res.Code = fabric.Stale
		return nil
	}
	res.Before, res.Attr = n.Version(), n.Attr
	if n.Type != fabric.TypeFile {
		res.Code = fabric.Invalid
		return nil
	}
	if !m.mayWrite(n, base) {
		res.Code = fabric.Fenced
		return nil
	}
	if m.writeForbidden(&m.sess, ino) {
		res.Code = fabric.Fenced // so that the spoke parks data that it acknowledged under wider limits
		return nil
	}
	m.dropUngrantedPrivileges(n)
	m.overtake(ino, m.sess.Node)
	return n
}

// mayHaveChangedElsewhere reports whether a file has left the version base, and no dirty marker has kept other nodes from it.
func (m *machine) mayHaveChangedElsewhere(n *node, base uint64) bool {
	return base != n.Iver && !m.ownsMarker(n.Ino)
}

// maxChanges limits the changes that one publish may stand for, so that no spoke can exhaust the change attribute.
const maxChanges = 1 << 40

// publish applies a Publish. A spoke sends its flushes in the group of an Ordered, so they come here through publishOnce.
func (m *machine) publish(o *Publish) (res OpResult) {
	n := m.beginContentChange(o.Ino, o.Base, &res)
	if n == nil {
		return res
	}
	if o.Unheld && m.mayHaveChangedElsewhere(n, o.Base) {
		res.Code = fabric.Fenced
		return res
	}
	if o.Changes > maxChanges {
		res.Code = fabric.Invalid
		return res
	}
	if res.Code = m.checkContent(&o.Content); res.Code != fabric.OK {
		return res
	}
	if res.Code = m.checkGrowth(n.Tree, o.Content.Used-n.Used); res.Code != fabric.OK {
		return res
	}
	isNewRoot := !o.Content.Root.IsZero() && o.Content.Root != n.Content.Root
	if isNewRoot && !m.hasPin(o.Content.Root) {
		res.Code = fabric.Invalid
		return res
	}
	if !m.hasContent(n, &o.Content) {
		m.dropContentXattr(n)
	}
	n.Mtime = o.Mtime
	if o.Atime != 0 {
		n.Atime = o.Atime
	}
	if o.KillPriv {
		killPriv(n)
	}
	ctime := o.Ctime
	if n.Iver > o.Base { // the spoke has shown a later ctime for each change since Base
		ctime += fabric.Time(n.Iver - o.Base)
	}
	// Use the spoke's time and number of changes, because clients have seen its ctime and change attribute.
	n.Iver += max(1, o.Changes)
	n.Ctime = max(n.Ctime+1, ctime)
	m.storeContent(n, o.Content)
	m.notePublished(n.Ino, 0)
	m.unpin(o.Content.Root)
	if o.DropW {
		m.dropW(m.sess.ID, n.Ino)
	}
	res.Attr = n.Attr
	return res
}

// hasPin reports whether this session has pinned a root, which keeps the collector from it and from all blobs below it.
func (m *machine) hasPin(root storage.Ref) bool {
	_, pinned := m.v.Get(pinKey(m.sess.ID, root))
	return pinned
}

// unpin ends the pin that a publish has used, since the inode now references the root. In a group, tryGroup does that at the end.
func (m *machine) unpin(root storage.Ref) {
	if !root.IsZero() && !m.inGroup {
		m.v.Delete(pinKey(m.sess.ID, root))
	}
}

// clone publishes content made from other files, each of which must still be at the version that was read.
func (m *machine) clone(o *Clone) (res OpResult) {
	n := m.beginContentChange(o.Dst, o.Base, &res)
	if n == nil {
		return res
	}
	if res.Code = m.checkClone(o); res.Code != fabric.OK {
		return res
	}
	if res.Code = m.checkGrowth(n.Tree, o.Content.Used-n.Used); res.Code != fabric.OK {
		return res
	}
	known := o.Content.Root.IsZero() || o.Content.Root == n.Content.Root
	for _, s := range o.Sources {
		src, ok := getNode(WithPast(m.v), s.Ino)
		if !ok || src.Type != fabric.TypeFile || src.Iver != s.Iver {
			res.Code = fabric.Precondition
			return res
		}
		known = known || src.Content.Root == o.Content.Root
	}
	if !known && !m.hasPin(o.Content.Root) {
		res.Code = fabric.Invalid
		return res
	}
	if !m.hasContent(n, &o.Content) {
		m.dropContentXattr(n)
	}
	m.touch(n)
	n.Mtime = max(o.Mtime, n.Ctime)
	m.storeContent(n, o.Content)
	m.notePublished(n.Ino, 0)
	m.unpin(o.Content.Root)
	res.Attr = n.Attr
	return res
}

// checkClone is checkContent for a clone. An imported object can only be cloned whole. The clone takes the source's
// current root, because it may have been migrated.
func (m *machine) checkClone(o *Clone) fabric.Code {
	if !o.Content.Root.External() || len(o.Sources) != 1 {
		return m.checkContent(&o.Content)
	}
	src, ok := getNode(WithPast(m.v), o.Sources[0].Ino)
	if !ok || src.Content.Root.IsZero() {
		return fabric.Precondition
	}
	o.Content = src.Content
	return fabric.OK
}
