package namespace

import (
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
)

// CopyFile creates a file with the content, times and extended attributes of one in a snapshot. Only root may. It fails with
// Unsupported for a file that takes more care: an imported one, or one with access rules in its extended attributes.
type CopyFile struct {
	Dir fabric.Ino
	fabric.Copy
	Who fabric.Cred
}

func (*CopyFile) opcode() Opcode { return opCopyFile }

func (o *CopyFile) put(w *writer) {
	w.uint(uint64(o.Dir))
	w.str(o.Name)
	w.uint(uint64(o.Of))
	w.uint(uint64(o.UID))
	w.uint(uint64(o.GID))
	w.uint(uint64(o.Mode))
	w.cred(&o.Who)
}

func (o *CopyFile) get(r *reader) {
	o.Dir, o.Name, o.Of = fabric.Ino(r.uint()), r.str(), fabric.Ino(r.uint())
	o.UID, o.GID, o.Mode, o.Who = r.u32(), r.u32(), r.u16(), r.cred()
}

func (o *CopyFile) permissions() *fabric.SetAttr {
	return &fabric.SetAttr{Set: fabric.SetUID | fabric.SetGID | fabric.SetMode, UID: o.UID, GID: o.GID, Mode: o.Mode}
}

func (m *machine) copyFile(o *CopyFile) (res OpResult) {
	dir, code := m.dir(o.Dir, &res.Dir)
	if res.Code = code; code != fabric.OK {
		return res
	}
	original, code := m.originalOf(o)
	if res.Code = code; code != fabric.OK {
		return res
	}
	if res.Code = m.roomToMake(dir.Tree, original.Used); res.Code != fabric.OK {
		return res
	}
	res = m.make(&Make{Dir: o.Dir, Name: o.Name, Spec: fabric.NodeSpec{Type: fabric.TypeFile}, Who: o.Who, Xattrs: original.Xattrs})
	if res.Code != fabric.OK {
		return res
	}
	n, _ := getNode(m.v, res.Attr.Ino)
	applySetAttr(n, o.permissions(), &o.Who, m.c.wall)
	n.Atime, n.Mtime = original.Atime, original.Mtime
	m.storeContent(n, original.Content)
	res.Attr = n.Attr
	return res
}

// originalOf returns the whole inode that an op may copy.
func (m *machine) originalOf(o *CopyFile) (*node, fabric.Code) {
	if o.Who.UID != 0 {
		return nil, fabric.Denied
	}
	if m.originals == nil {
		m.originals = WithPast(ReadingAhead(m.v))
	}
	n, ok := getNode(m.originals, o.Of)
	if !ok {
		return nil, fabric.Stale
	}
	if o.Name == "" || o.Of.Snapshot() == 0 || n.Type != fabric.TypeFile {
		return nil, fabric.Invalid
	}
	n.inline(m.originals)
	n.xattrs(m.originals)
	isRule := func(x Xattr) bool { return strings.HasPrefix(x.Name, fabric.RulesXattrPrefix) }
	if n.Content.Root.External() || slices.ContainsFunc(n.Xattrs, isRule) {
		return nil, fabric.Unsupported
	}
	return n, fabric.OK
}
