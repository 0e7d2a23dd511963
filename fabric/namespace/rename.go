package namespace

import "github.com/spokefs/spokefs/fabric"

// Rename moves a name.
type Rename struct {
	From     fabric.Ino
	Old      string
	To       fabric.Ino
	Name     string
	Mode     fabric.RenameMode
	Who      fabric.Cred
	Src, Dst Expect
	Holders  []fabric.SessionID // of the replaced file
}

func (*Rename) opcode() Opcode { return opRename }

func (o *Rename) put(w *writer) {
	w.uint(uint64(o.From))
	w.str(o.Old)
	w.uint(uint64(o.To))
	w.str(o.Name)
	w.u8(uint8(o.Mode))
	w.cred(&o.Who)
	w.expect(o.Src)
	w.expect(o.Dst)
	w.sessions(o.Holders)
}

func (o *Rename) get(r *reader) {
	o.From, o.Old, o.To, o.Name = fabric.Ino(r.uint()), r.str(), fabric.Ino(r.uint()), r.str()
	o.Mode, o.Who, o.Src, o.Dst, o.Holders = fabric.RenameMode(r.u8()), r.cred(), r.expect(), r.expect(), r.sessions()
}

func (m *machine) rename(o *Rename) (res OpResult) {
	from, code := m.dir(o.From, &res.Dir)
	if res.Code = code; code != fabric.OK {
		return res
	}
	to := from
	if o.To != o.From {
		if to, res.Code = m.dir(o.To, &res.Dir2); res.Code != fabric.OK {
			return res
		}
	} else {
		res.Dir2 = res.Dir
	}
	if o.Mode > fabric.RenameExchange {
		res.Code = fabric.Unsupported
		return res
	}
	for _, name := range []string{o.Old, o.Name} {
		if res.Code = fabric.CheckName(name); res.Code != fabric.OK {
			return res
		}
	}
	if res.Code = mayEdit(&o.Who, from); res.Code == fabric.OK {
		res.Code = mayEdit(&o.Who, to)
	}
	if res.Code != fabric.OK {
		return res
	}
	if o.Mode == fabric.RenameExchange {
		m.exchange(o, from, to, &res)
		return res
	}
	n, cookie, ok := m.child(from, o.Old)
	if !ok {
		res.Code = fabric.NotExist
		return res
	}
	res.Before, res.Attr = n.Version(), n.Attr
	old, oldCookie, exists := m.child(to, o.Name)
	if !exists {
		old = nil
	}
	if exists && old.Ino == n.Ino && o.Mode == fabric.RenameReplace {
		res.Cookie = oldCookie
		return res // two names of one file: nothing happens
	}
	if res.Code = m.mayRename(o, from, to, n, old); res.Code != fabric.OK {
		return res
	}
	m.unbind(from, o.Old, cookie)
	if exists {
		m.unbind(to, o.Name, oldCookie)
		if old.Type == fabric.TypeDir {
			to.Nlink--
		}
		m.unlink(old, o.Holders, &res)
	}
	res.Cookie = m.bind(to, o.Name, n.Ino)
	m.moved(n, from, to)
	res.Attr = n.Attr
	m.changed(from, &res.Dir)
	if from != to {
		m.changed(to, &res.Dir2)
	} else {
		res.Dir2 = res.Dir
	}
	return res
}

// mayRename checks that n may move from one directory to another and replace old, which may be nil.
func (m *machine) mayRename(o *Rename, from, to, n, old *node) fabric.Code {
	if c := sticky(&o.Who, from, n); c != fabric.OK {
		return c
	}
	isDir := n.Type == fabric.TypeDir
	if isDir && from != to {
		if o.Who.May(&n.Attr, fabric.PermWrite) == 0 {
			return fabric.Denied // its ".." entry changes
		}
		if to.Nlink >= fabric.MaxLinks && old == nil {
			return fabric.TooManyLinks
		}
	}
	if from != to {
		if c := m.crosses(n, to, true); c != fabric.OK {
			return c
		}
	}
	if isDir {
		if c := m.outside(n.Ino, to); c != fabric.OK {
			return c
		}
	}
	if old == nil {
		return fabric.OK
	}
	if o.Mode == fabric.RenameNoReplace {
		return fabric.Exist
	}
	if c := sticky(&o.Who, to, old); c != fabric.OK {
		return c
	}
	switch oldIsDir := old.Type == fabric.TypeDir; {
	case isDir && !oldIsDir:
		return fabric.NotDir
	case !isDir && oldIsDir:
		return fabric.IsDir
	case oldIsDir && !m.empty(old.Ino):
		return fabric.NotEmpty
	}
	return fabric.OK
}

// outside checks that ino is not dir or one of its ancestors.
func (m *machine) outside(ino fabric.Ino, dir *node) fabric.Code {
	for range fabric.MaxDepth {
		if dir.Ino == ino {
			return fabric.Invalid
		}
		if dir.Ino == fabric.RootIno {
			return fabric.OK
		}
		up, ok := getNode(m.v, dir.Parent)
		if !ok {
			damaged(inoKey(keyInode, dir.Parent))
		}
		dir = up
	}
	return fabric.Loop
}

// exchange completes a rename that swaps two names. res already has both directories. The inode of the old name becomes
// Attr in the result, and the other one Lost.
func (m *machine) exchange(o *Rename, from, to *node, res *OpResult) {
	n, cookie, ok := m.child(from, o.Old)
	other, otherCookie, exists := m.child(to, o.Name)
	if !ok || !exists {
		res.Code = fabric.NotExist
		return
	}
	res.Before, res.Attr = n.Version(), n.Attr
	if n.Ino == other.Ino {
		res.Cookie = otherCookie
		return
	}
	if res.Code = m.mayLeave(&o.Who, n, other, from, to); res.Code == fabric.OK {
		res.Code = m.mayLeave(&o.Who, other, n, to, from)
	}
	if res.Code != fabric.OK {
		return
	}
	m.unbind(from, o.Old, cookie)
	m.unbind(to, o.Name, otherCookie)
	m.bind(from, o.Old, other.Ino)
	res.Cookie = m.bind(to, o.Name, n.Ino)
	m.moved(n, from, to)
	m.moved(other, to, from)
	res.Attr, res.Lost = n.Attr, other.Attr
	m.changed(from, &res.Dir)
	if from != to {
		m.changed(to, &res.Dir2)
	} else {
		res.Dir2 = res.Dir
	}
}

// mayLeave checks that n may move from one directory to another in exchange for other.
func (m *machine) mayLeave(who *fabric.Cred, n, other, from, to *node) fabric.Code {
	if c := sticky(who, from, n); c != fabric.OK {
		return c
	}
	if from == to {
		return fabric.OK
	}
	if c := m.crosses(n, to, true); c != fabric.OK || n.Type != fabric.TypeDir {
		return c
	}
	if who.May(&n.Attr, fabric.PermWrite) == 0 {
		return fabric.Denied // its ".." entry changes
	}
	if to.Nlink >= fabric.MaxLinks && other.Type != fabric.TypeDir {
		return fabric.TooManyLinks
	}
	return m.outside(n.Ino, to)
}

// moved updates the parent and link counts if n is a directory, and stores n.
func (m *machine) moved(n, from, to *node) {
	if n.Type == fabric.TypeDir && from != to {
		from.Nlink--
		to.Nlink++
		n.Parent = to.Ino
	}
	if n.Type != fabric.TypeDir && from != to {
		m.move(n, to.Tree)
	}
	m.touch(n)
	m.put(n)
	if from != to {
		m.noteMove(n, to.Ino)
	}
}
