package namespace

import "github.com/spokefs/spokefs/fabric"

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
}
