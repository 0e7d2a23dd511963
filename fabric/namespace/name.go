package namespace

import (
	"encoding/binary"

	"github.com/spokefs/spokefs/fabric"
)

// Link adds a name.
type Link struct {
	Ino, Dir fabric.Ino
	Name     string
	Who      fabric.Cred
}

func (*Link) opcode() Opcode { return opLink }

func (o *Link) put(w *writer) {
	w.uint(uint64(o.Ino))
	w.uint(uint64(o.Dir))
	w.str(o.Name)
	w.cred(&o.Who)
}

func (o *Link) get(r *reader) {
	o.Ino, o.Dir, o.Name, o.Who = fabric.Ino(r.uint()), fabric.Ino(r.uint()), r.str(), r.cred()
}

// Replace points Name at Ino if the name's current inode satisfies Cond.
type Replace struct {
	Ino, Dir fabric.Ino
	Name     string
	Cond     fabric.Cond
	Who      fabric.Cred
	Expect   Expect
	Holders  []fabric.SessionID // sessions that may have the replaced file open; the hub fills it in
}

func (*Replace) opcode() Opcode { return opReplace }

func (o *Replace) put(w *writer) {
	w.uint(uint64(o.Ino))
	w.uint(uint64(o.Dir))
	w.str(o.Name)
	w.cond(o.Cond)
	w.cred(&o.Who)
	w.expect(o.Expect)
	w.sessions(o.Holders)
}

func (o *Replace) get(r *reader) {
	o.Ino, o.Dir, o.Name = fabric.Ino(r.uint()), fabric.Ino(r.uint()), r.str()
	o.Cond, o.Who, o.Expect, o.Holders = r.cond(), r.cred(), r.expect(), r.sessions()
}

// Remove removes a name.
type Remove struct {
	Dir     fabric.Ino
	Name    string
	Kind    fabric.RemoveKind
	Cond    fabric.Cond
	Who     fabric.Cred
	Expect  Expect
	Holders []fabric.SessionID
}

func (*Remove) opcode() Opcode { return opRemove }

func (o *Remove) put(w *writer) {
	w.uint(uint64(o.Dir))
	w.str(o.Name)
	w.u8(uint8(o.Kind))
	w.cond(o.Cond)
	w.cred(&o.Who)
	w.expect(o.Expect)
	w.sessions(o.Holders)
}

func (o *Remove) get(r *reader) {
	o.Dir, o.Name, o.Kind = fabric.Ino(r.uint()), r.str(), fabric.RemoveKind(r.u8())
	o.Cond, o.Who, o.Expect, o.Holders = r.cond(), r.cred(), r.expect(), r.sessions()
}

// dir reads a directory and fills in its Change, which a result carries even if the op fails.
func (m *machine) dir(ino fabric.Ino, change *fabric.Change) (*node, fabric.Code) {
	n, ok := getNode(m.v, ino)
	if !ok {
		return nil, fabric.Stale
	}
	if n.Type != fabric.TypeDir {
		return nil, fabric.NotDir
	}
	change.Before, change.After = n.Version(), n.Attr
	if n.Nlink == 0 {
		return nil, fabric.Stale
	}
	return n, fabric.OK
}

// mayEdit checks that the caller may add and remove names in a directory.
func mayEdit(who *fabric.Cred, dir *node) fabric.Code {
	want := fabric.PermWrite | fabric.PermExec
	if who.May(&dir.Attr, want) != want {
		return fabric.Denied
	}
	return fabric.OK
}

// sticky reports whether a directory's sticky bit forbids the caller to remove a name of n.
func sticky(who *fabric.Cred, dir, n *node) fabric.Code {
	if dir.Mode&fabric.ModeSticky != 0 && !who.Owns(&dir.Attr) && !who.Owns(&n.Attr) {
		return fabric.NotOwner
	}
	return fabric.OK
}

// changed records that a directory's entries changed.
func (m *machine) changed(dir *node, change *fabric.Change) {
	m.touch(dir)
	dir.Mtime = dir.Ctime
	m.put(dir)
	change.After = dir.Attr
}

// bind adds a dentry; the caller stores dir after.
func (m *machine) bind(dir *node, name string, ino fabric.Ino) fabric.Cookie {
	c := dir.next
	dir.next++
	v := binary.BigEndian.AppendUint64(make([]byte, 0, 16), uint64(ino))
	m.v.Set(dentryKey(dir.Ino, name), binary.BigEndian.AppendUint64(v, uint64(c)))
	m.v.Set(cookieKey(dir.Ino, c), []byte(name))
	return c
}

func (m *machine) unbind(dir *node, name string, c fabric.Cookie) {
	m.v.Delete(dentryKey(dir.Ino, name))
	m.v.Delete(cookieKey(dir.Ino, c))
}

// child reads the inode that a name refers to.
func (m *machine) child(dir *node, name string) (n *node, c fabric.Cookie, ok bool) {
	ino, c, ok := GetDentry(m.v, dir.Ino, name)
	if !ok {
		return nil, 0, false
	}
	n, ok = getNode(m.v, ino)
	if !ok {
		damaged(dentryKey(dir.Ino, name))
	}
	return n, c, true
}

func (m *machine) link(o *Link) (res OpResult) {
	dir, code := m.dir(o.Dir, &res.Dir)
	if res.Code = code; code != fabric.OK {
		return res
	}
	n, ok := getNode(m.v, o.Ino)
	if !ok {
		res.Code = fabric.Stale
		return res
	}
	res.Before, res.Attr = n.Version(), n.Attr
	if res.Code = m.mayLink(o, dir, n); res.Code != fabric.OK {
		return res
	}
	if _, _, exists := GetDentry(m.v, dir.Ino, o.Name); exists {
		res.Code = fabric.Exist
		return res
	}
	m.relink(n, dir, &res)
	res.Cookie = m.bind(dir, o.Name, n.Ino)
	m.changed(dir, &res.Dir)
	return res
}

// mayLink reports whether a name may be added to n.
func (m *machine) mayLink(o *Link, dir, n *node) fabric.Code {
	if n.Type == fabric.TypeDir {
		return fabric.NotOwner // EPERM, as in link(2)
	}
	if n.Nlink >= fabric.MaxLinks {
		return fabric.TooManyLinks
	}
	if n.Nlink == 0 {
		if _, mine := m.v.Get(holdKey(n.Ino, m.sess.ID)); !mine {
			return fabric.Stale
		}
	}
	if c := fabric.CheckName(o.Name); c != fabric.OK {
		return c
	}
	if c := m.crosses(n, dir, n.Nlink == 0); c != fabric.OK {
		return c
	}
	return mayEdit(&o.Who, dir)
}

// relink counts one more name of n, in dir.
func (m *machine) relink(n, dir *node, res *OpResult) {
	if n.Nlink == 0 {
		m.unpinAll(n.Ino)
		m.move(n, dir.Tree)
	}
	n.Nlink++
	m.touch(n)
	m.put(n)
	res.Attr = n.Attr
}

// unlink decrements the link count after an entry was removed, and pins or frees an inode without names.
func (m *machine) unlink(n *node, holders []fabric.SessionID, res *OpResult) {
	m.overtake(n.Ino, m.sess.Node)
	m.touch(n)
	if n.Type == fabric.TypeDir {
		n.Nlink = 0
	} else {
		n.Nlink--
	}
	res.Lost = n.Attr
	if n.Nlink > 0 {
		m.put(n)
		return
	}
	kept := m.logging || getLoggedInode(m.v, n.Ino).entries > 0
	for _, id := range holders {
		if _, live := GetSession(m.v, id); live && n.Type != fabric.TypeDir {
			m.pinOrphan(id, n.Ino)
			kept = true
			res.Held = res.Held || id == m.sess.ID
		}
	}
	m.put(n)
	if !kept {
		m.free(n)
	}
}

// meets reports whether the inode of a name (nil if there is none) satisfies a condition.
func meets(c fabric.Cond, n *node) bool {
	if c.Absent && n != nil {
		return false
	}
	if c.Ino == 0 {
		return true
	}
	return n != nil && n.Ino == c.Ino && (c.Iver == 0 || n.Iver == c.Iver)
}

func (m *machine) replace(o *Replace) (res OpResult) {
	dir, code := m.dir(o.Dir, &res.Dir)
	if res.Code = code; code != fabric.OK {
		return res
	}
	n, ok := getNode(m.v, o.Ino)
	if !ok {
		res.Code = fabric.Stale
		return res
	}
	res.Before, res.Attr = n.Version(), n.Attr
	if res.Code = m.mayLink(&Link{Ino: o.Ino, Name: o.Name, Who: o.Who}, dir, n); res.Code != fabric.OK {
		return res
	}
	old, cookie, exists := m.child(dir, o.Name)
	switch {
	case !meets(o.Cond, old):
		res.Code = fabric.Precondition
	case !exists:
	case old.Type == fabric.TypeDir:
		res.Code = fabric.IsDir
	case old.Ino == n.Ino:
		res.Cookie = cookie
		return res
	default:
		res.Code = sticky(&o.Who, dir, old)
	}
	if res.Code != fabric.OK {
		return res
	}
	if exists {
		m.unbind(dir, o.Name, cookie)
		m.unlink(old, o.Holders, &res)
	}
	m.relink(n, dir, &res)
	res.Cookie = m.bind(dir, o.Name, n.Ino)
	m.changed(dir, &res.Dir)
	return res
}

func (m *machine) remove(o *Remove) (res OpResult) {
	dir, code := m.dir(o.Dir, &res.Dir)
	if res.Code = code; code != fabric.OK {
		return res
	}
	if res.Code = fabric.CheckName(o.Name); res.Code != fabric.OK {
		return res
	}
	if o.Who.May(&dir.Attr, fabric.PermExec) == 0 {
		res.Code = fabric.Denied
		return res
	}
	n, cookie, ok := m.child(dir, o.Name)
	switch {
	case !ok && (o.Cond.Ino != 0):
		res.Code = fabric.Precondition
	case !ok:
		res.Code = fabric.NotExist
	case !meets(o.Cond, n):
		res.Code = fabric.Precondition
	default:
		res.Code = m.mayRemove(o, dir, n)
	}
	if res.Code != fabric.OK {
		return res
	}
	m.unbind(dir, o.Name, cookie)
	if n.Type == fabric.TypeDir {
		dir.Nlink--
	}
	m.changed(dir, &res.Dir)
	m.unlink(n, o.Holders, &res)
	return res
}

func (m *machine) mayRemove(o *Remove, dir, n *node) fabric.Code {
	if c := mayEdit(&o.Who, dir); c != fabric.OK {
		return c
	}
	if c := sticky(&o.Who, dir, n); c != fabric.OK {
		return c
	}
	switch isDir := n.Type == fabric.TypeDir; {
	case o.Kind == fabric.RemoveFile && isDir:
		return fabric.IsDir
	case o.Kind == fabric.RemoveDir && !isDir:
		return fabric.NotDir
	case isDir && !m.empty(n.Ino):
		return fabric.NotEmpty
	}
	return fabric.OK
}

func (m *machine) empty(dir fabric.Ino) bool {
	from := inoKey(keyDentry, dir)
	for range m.v.Scan(from, after(from)) {
		return false
	}
	return true
}
