package namespace

import "github.com/spokefs/spokefs/fabric"

// Make creates an inode in Dir. With an empty Name it creates an unlinked file that is pinned for the session.
// WantW also requests W on it.
type Make struct {
	Dir   fabric.Ino
	Name  string
	Spec  fabric.NodeSpec
	Who   fabric.Cred
	WantW bool
	// Content and Xattrs, if set, initialize the new file.
	Content Content
	Xattrs  []Xattr
}

func (*Make) opcode() Opcode { return opMake }

func (o *Make) put(w *writer) {
	w.uint(uint64(o.Dir))
	w.str(o.Name)
	w.spec(&o.Spec)
	w.cred(&o.Who)
	w.bool(o.WantW)
	w.content(&o.Content)
	w.xattrs(o.Xattrs)
}

func (o *Make) get(r *reader) {
	o.Dir, o.Name, o.Spec, o.Who = fabric.Ino(r.uint()), r.str(), r.spec(), r.cred()
	o.WantW, o.Content, o.Xattrs = r.bool(), r.content(), r.xattrs()
}

func (m *machine) make(o *Make) (res OpResult) {
	dir, code := m.dir(o.Dir, &res.Dir)
	if res.Code = code; code != fabric.OK {
		return res
	}
	if o.Name != "" || o.Spec.Type != fabric.TypeFile {
		if res.Code = fabric.CheckName(o.Name); res.Code != fabric.OK {
			return res
		}
	}
	if res.Code = checkSpec(o); res.Code != fabric.OK {
		return res
	}
	if o.Name != "" {
		if old, c, ok := m.child(dir, o.Name); ok {
			if o.Spec.Verifier != 0 && old.Type == fabric.TypeFile && old.Verifier == o.Spec.Verifier {
				res.Attr, res.Cookie = old.Attr, c
				return res
			}
			res.Code = fabric.Exist
			return res
		}
	}
	if res.Code = mayEdit(&o.Who, dir); res.Code != fabric.OK {
		return res
	}
	if o.Spec.Type == fabric.TypeDir && dir.Nlink >= fabric.MaxLinks {
		res.Code = fabric.TooManyLinks
		return res
	}
	if res.Code = m.roomToMake(dir.Tree, o.Content.Used); res.Code != fabric.OK {
		return res
	}
	n := m.newNode(o, dir)
	m.storeContent(n, o.Content)
	if o.Name == "" {
		m.pinOrphan(m.sess.ID, n.Ino)
	} else {
		res.Cookie = m.bind(dir, o.Name, n.Ino)
		if n.Type == fabric.TypeDir {
			dir.Nlink++
		}
		m.changed(dir, &res.Dir)
	}
	if o.WantW && n.Type == fabric.TypeFile {
		m.setW(m.sess.ID, n.Ino)
		res.W = true
	}
	res.Attr = n.Attr
	return res
}

// checkSpec validates a Make.
func checkSpec(o *Make) fabric.Code {
	s := &o.Spec
	switch s.Type {
	case fabric.TypeSymlink:
		if len(s.Target) > fabric.MaxTarget {
			return fabric.NameTooLong
		}
		if s.Target == "" {
			return fabric.Invalid
		}
	case fabric.TypeFile, fabric.TypeDir, fabric.TypeFifo, fabric.TypeSocket, fabric.TypeChar, fabric.TypeBlock:
	default:
		return fabric.Invalid
	}
	c := &o.Content
	if c.Inline == nil && (c.Size != 0 || !c.Root.IsZero()) {
		return fabric.Invalid // chunked content needs a Publish
	}
	if c.Inline != nil && (s.Type != fabric.TypeFile || len(c.Inline) > fabric.MaxInline || c.Size != int64(len(c.Inline))) {
		return fabric.Invalid
	}
	return checkXattrs(o.Xattrs)
}

// newNode creates an inode owned by the caller, in the directory's group if that has setgid.
func (m *machine) newNode(o *Make, dir *node) *node {
	n := &node{}
	s := &o.Spec
	n.Attr = fabric.Attr{
		Ino: fabric.Ino(m.c.nextIno), Type: s.Type, Mode: s.Mode & fabric.ModeAll, UID: o.Who.UID, GID: o.Who.GID, Nlink: 1,
		Atime: m.c.wall, Mtime: m.c.wall, Ctime: m.c.wall, Btime: m.c.wall, Iver: 1,
	}
	m.c.nextIno++
	n.Tree = dir.Tree
	m.charge(n.Tree, 0, 1)
	if dir.Mode&fabric.ModeSetgid != 0 {
		n.GID = dir.GID
		if n.Type == fabric.TypeDir {
			n.Mode |= fabric.ModeSetgid
		}
	}
	switch s.Type {
	case fabric.TypeDir:
		n.Nlink, n.Parent, n.next = 2, dir.Ino, fabric.FirstCookie
	case fabric.TypeSymlink:
		n.Mode, n.Target, n.Size = fabric.ModePerm, s.Target, int64(len(s.Target))
	case fabric.TypeChar, fabric.TypeBlock:
		n.Rdev = s.Rdev
	case fabric.TypeFile:
		n.Verifier = s.Verifier
		if o.Name == "" {
			n.Nlink = 0
		}
	}
	if n.Xattrs = o.Xattrs; len(n.Xattrs) > 0 {
		save(m.v, inoKey(keyXattrs, n.Ino), func(w *writer) { w.xattrs(n.Xattrs) })
	}
	return n
}
