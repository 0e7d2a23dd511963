package namespace

import (
	"encoding/binary"
	"strings"

	"github.com/spokefs/spokefs/fabric"
)

// This file enforces a spoke's Limits on its sessions.

// permitted reports whether the session may use the user and group IDs in an op.
func (m *machine) permitted(o Op, who *fabric.Cred) bool {
	if !m.sess.Limited {
		return true
	}
	l := m.allowance(&m.sess)
	if set, ok := o.(*SetAttr); ok && !l.Gives(&set.Set) {
		return false
	}
	if c, ok := o.(*CopyFile); ok && !l.Gives(c.permissions()) {
		return false
	}
	if r, ok := o.(*Rename); ok && !l.UIDs.Has(0) && m.disguises(r) {
		return false
	}
	return who == nil || l.Admits(who) || who.UID == 0 && who.GID == 0 && m.housekeeping(o)
}

// housekeeping reports whether an op is one that every spoke makes as root, to park a file or to store the parts of an
// S3 upload.
func (m *machine) housekeeping(o Op) bool {
	switch o := o.(type) {
	case *Make:
		dir := o.Spec.Type == fabric.TypeDir
		if o.Spec.Mode&^0o755 != 0 || !dir && o.Spec.Type != fabric.TypeFile {
			return false
		}
		parked, _ := ParkDir(m.v)
		return o.Dir == parked || m.hidden(o.Dir) || dir && (o.Name == fabric.HiddenDir || o.Name == ParkName && o.Dir == fabric.RootIno)
	case *SetXattr:
		return m.hidden(o.Ino) || m.unnamed(o.Ino)
	case *Replace:
		return m.hidden(o.Dir) && m.unnamed(o.Ino)
	case *Remove:
		return m.hidden(o.Dir)
	}
	return false
}

// disguises reports whether a rename gives a directory a name that would open it to housekeeping ops.
func (m *machine) disguises(o *Rename) bool {
	becomes := func(dir fabric.Ino, old, name string) bool {
		ino, _, _ := GetDentry(m.v, dir, old)
		a, _ := GetAttr(m.v, ino)
		return a.Type == fabric.TypeDir && (name == fabric.HiddenDir || strings.HasPrefix(name, ParkName))
	}
	return becomes(o.From, o.Old, o.Name) || o.Mode == fabric.RenameExchange && becomes(o.To, o.Name, o.Old)
}

// hidden reports whether an inode is one of root's directories .spokefs, .spokefs/uploads, .spokefs/uploads/ID.
func (m *machine) hidden(ino fabric.Ino) bool {
	for range 3 {
		a, ok := GetAttr(m.v, ino)
		if !ok || a.Type != fabric.TypeDir || a.UID != 0 {
			return false
		}
		if named, _, _ := GetDentry(m.v, a.Parent, fabric.HiddenDir); named == ino {
			return true
		}
		ino = a.Parent
	}
	return false
}

// unnamed reports whether an inode has no name and is pinned by the session.
func (m *machine) unnamed(ino fabric.Ino) bool {
	_, held := m.v.Get(holdKey(ino, m.sess.ID))
	return held
}

// writeForbidden reports whether a session's limits forbid it to write a file. An existing W stays valid, because
// writes were acknowledged under it.
func (m *machine) writeForbidden(s *Session, ino fabric.Ino) bool {
	if !s.Limited {
		return false
	}
	if owner, ok := GetW(m.v, ino); ok && owner == s.ID {
		return false
	}
	a, ok := GetAttr(m.v, ino)
	return ok && a.Type == fabric.TypeFile && !m.allowance(s).writes(&a)
}

// dropUngrantedPrivileges clears setuid and setgid on a file that a session writes, unless the session could have set
// them itself.
func (m *machine) dropUngrantedPrivileges(n *node) {
	if l := m.allowance(&m.sess); !l.UIDs.Has(0) && !(l.UIDs.Has(n.UID) && l.GIDs.Has(n.GID)) {
		killPriv(n)
	}
}

// confined restricts a parked Make to the session's limits, so that a conflict cannot be used to evade them.
func (m *machine) confined(o *Make) *Make {
	c, l := *o, m.allowance(&m.sess)
	if !l.Admits(&o.Who) {
		c.Who = fabric.Cred{UID: l.UIDs.or(o.Who.UID), GID: l.GIDs.or(o.Who.GID)}
		c.Spec.Mode &= fabric.ModePerm
	}
	if m.affordable(c.Content.Used) < c.Content.Used { // a real spoke's deferred ops create only empty files
		c.Content = Content{}
	}
	return &c
}

// affordable returns how many of these bytes the session's spoke may add beyond its sessions' reservations.
func (m *machine) affordable(bytes int64) int64 {
	if bytes <= 0 {
		return bytes
	}
	a := m.allowance(&m.sess)
	if a.Bytes == 0 {
		return bytes
	}
	left := max(a.Bytes-a.Used, 0)
	for k, p := range m.v.Scan([]byte{keyReservedBytes}, []byte{keyReservedBytes + 1}) {
		if s, _ := GetSession(m.v, fabric.SessionID(k[1:17])); SpokeOf(s.Node) == SpokeOf(m.sess.Node) {
			left = max(left-int64(binary.BigEndian.Uint64(p)), 0)
		}
	}
	return min(bytes, left)
}

// spend charges what the session adds or frees to its spoke's allowance.
func (m *machine) spend(bytes int64) {
	if a := m.allowance(&m.sess); a.Bytes > 0 && bytes != 0 {
		a.Used = max(a.Used+bytes, 0)
		m.putAllowance(SpokeOf(m.sess.Node), &a)
	}
}
