package namespace

import (
	"encoding/binary"
	"iter"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/storage"
)

// GetInfo reads the namespace's Info. ok is false before Init.
func GetInfo(v kv.View) (Info, bool) { return load(v, []byte{keyInfo}, (*reader).info) }

// GetInode reads a complete inode.
func GetInode(v kv.View, ino fabric.Ino) (Inode, bool) {
	if ino != 0 && ino.Live() == 0 {
		return snapshotHeader(v, ino.Snapshot())
	}
	n, ok := getNode(v, ino)
	if !ok {
		return Inode{}, false
	}
	n.inline(v)
	n.xattrs(v)
	return n.Inode, true
}

// smallXattrs is the size up to which a listing brings extended attributes, in bytes.
const smallXattrs = 1 << 10

// GetPartial reads an inode without inline content; Partial is set if there is some, or if there
// are extended attributes too large for a listing.
func GetPartial(v kv.View, ino fabric.Ino) (Inode, bool) {
	n, ok := getNode(v, ino)
	if !ok {
		return Inode{}, false
	}
	if n.Content.Inline != nil && n.Size > 0 {
		n.Partial, n.Content.Inline = true, nil
	}
	if len(n.Xattrs) > 0 {
		n.xattrs(v)
		size := 0
		for i := range n.Xattrs {
			size += len(n.Xattrs[i].Name) + len(n.Xattrs[i].Value)
		}
		if size > smallXattrs {
			n.Partial, n.Xattrs = true, nil
		}
	}
	return n.Inode, true
}

// ListInodes returns up to n live inodes from a number on, as GetPartial reads them.
func ListInodes(v kv.View, from fabric.Ino, n int) (page []Inode) {
	for key := range v.Scan(inoKey(keyInode, from), after([]byte{keyInode})) {
		if len(page) == n {
			break
		}
		inode, _ := GetPartial(v, fabric.Ino(number(key[1:])))
		page = append(page, inode)
	}
	return page
}

// GetAttr reads an inode's attributes.
func GetAttr(v kv.View, ino fabric.Ino) (fabric.Attr, bool) {
	n, ok := getNode(v, ino)
	if !ok {
		return fabric.Attr{}, false
	}
	return n.Attr, true
}

// GetDentry reads a directory entry.
func GetDentry(v kv.View, dir fabric.Ino, name string) (fabric.Ino, fabric.Cookie, bool) {
	switch {
	case dir.Snapshot() == fabric.SnapshotNames:
		return lookupSnapshot(v, dir, name)
	case name == fabric.SnapshotDir:
		return dir.In(fabric.SnapshotNames), 0, dir.Snapshot() == 0
	}
	p, ok := v.Get(dentryKey(dir, name))
	if !ok || len(p) != 16 {
		return 0, 0, false
	}
	return inSnapshotOf(fabric.Ino(binary.BigEndian.Uint64(p)), dir), fabric.Cookie(binary.BigEndian.Uint64(p[8:])), true
}

// ListByCookie returns at most n entries after a cookie, with only Ino set in their inodes. eof means that no entry
// follows.
func ListByCookie(v kv.View, dir fabric.Ino, from fabric.Cookie, n int) (page []Dirent, eof bool) {
	if from == ^fabric.Cookie(0) {
		return nil, true
	}
	if dir.Snapshot() == fabric.SnapshotNames {
		return listSnapshotDir(v, dir, fabric.Pos{After: from}, n)
	}
	end := after(inoKey(keyCookie, dir))
	for k, name := range v.Scan(cookieKey(dir, from+1), end) {
		if len(page) == n {
			return fill(v, dir, page), false
		}
		page = append(page, Dirent{Name: string(name), Cookie: fabric.Cookie(binary.BigEndian.Uint64(k[9:]))})
	}
	return fill(v, dir, page), true
}

// fill adds the inode numbers. It goes by name, which is the order of their records.
func fill(v kv.View, dir fabric.Ino, page []Dirent) []Dirent {
	byName := make([]*Dirent, len(page))
	for i := range page {
		byName[i] = &page[i]
	}
	slices.SortFunc(byName, func(a, b *Dirent) int { return strings.Compare(a.Name, b.Name) })
	for _, e := range byName {
		e.Inode.Ino, _, _ = GetDentry(v, dir, e.Name)
	}
	return page
}

// ListByName returns at most n entries from a name on, like ListByCookie.
func ListByName(v kv.View, dir fabric.Ino, at string, n int) (page []Dirent, eof bool) {
	if dir.Snapshot() == fabric.SnapshotNames {
		return listSnapshotDir(v, dir, fabric.Pos{ByName: true, At: at}, n)
	}
	for k, p := range v.Scan(dentryKey(dir, at), after(inoKey(keyDentry, dir))) {
		if len(page) == n {
			return page, false
		}
		d := Dirent{Name: string(k[9:]), Cookie: fabric.Cookie(binary.BigEndian.Uint64(p[8:]))}
		d.Inode.Ino = inSnapshotOf(fabric.Ino(binary.BigEndian.Uint64(p)), dir)
		page = append(page, d)
	}
	return page, true
}

// Sessions lists the live sessions.
func Sessions(v kv.View) iter.Seq[Session] {
	return func(yield func(Session) bool) {
		from := []byte{keySession}
		for k, p := range v.Scan(from, after(from)) {
			r := reader{p: p[1:]}
			s := r.sessionRecord()
			if r.bad || p[0] != formatVersion {
				damaged(k)
			}
			s.ID = fabric.SessionID(k[1:17])
			if !yield(s) {
				return
			}
		}
	}
}

// GetSession reads a live session.
func GetSession(v kv.View, id fabric.SessionID) (Session, bool) {
	s, ok := load(v, sessionKey(keySession, id), (*reader).sessionRecord)
	s.ID = id
	return s, ok
}

// WRights lists who has W on what.
func WRights(v kv.View) iter.Seq2[fabric.Ino, fabric.SessionID] {
	return func(yield func(fabric.Ino, fabric.SessionID) bool) {
		from := []byte{keyW}
		for k, p := range v.Scan(from, after(from)) {
			if !yield(fabric.Ino(binary.BigEndian.Uint64(k[1:])), fabric.SessionID(p)) {
				return
			}
		}
	}
}

// OwnedBy lists the inodes that a session has W on, in order.
func OwnedBy(v kv.View, id fabric.SessionID) []fabric.Ino { return sessionInos(v, keyOwned, id) }

// GetW reads who has W on an inode.
func GetW(v kv.View, ino fabric.Ino) (fabric.SessionID, bool) {
	p, ok := v.Get(inoKey(keyW, ino))
	if !ok || len(p) != 16 {
		return fabric.SessionID{}, false
	}
	return fabric.SessionID(p), true
}

// Pinned reports whether a session has pinned a blob.
func Pinned(v kv.View, id fabric.SessionID, ref storage.Ref) bool {
	_, ok := v.Get(pinKey(id, ref))
	return ok
}

// The capacity that a namespace without a quota reports, in bytes and inodes.
const (
	Capacity       = int64(1) << 50
	CapacityInodes = int64(1) << 40
)

// Usage returns the used and free space as seen from the quota tree of dir.
func Usage(v kv.View, dir fabric.Ino) fabric.Usage {
	c, _ := load(v, []byte{keyCounters}, (*reader).counters)
	u := fabric.Usage{
		Bytes: Capacity, FreeBytes: Capacity - c.bytes,
		Inodes: CapacityInodes, FreeInodes: CapacityInodes - c.inodes,
	}
	a, _ := GetAttr(v, dir)
	return usageOf(v, a.Tree, u)
}

// Used returns what the whole namespace holds. Unlike Usage, it may be more than the quota.
func Used(v kv.View) (bytes, inodes int64) {
	c, _ := load(v, []byte{keyCounters}, (*reader).counters)
	return c.bytes, c.inodes
}

// Revision is a value that changes when files or names do.
type Revision struct {
	wall          fabric.Time
	inodes, bytes int64
}

// CurrentRevision returns the namespace's Revision.
func CurrentRevision(v kv.View) Revision {
	c, _ := load(v, []byte{keyCounters}, (*reader).counters)
	return Revision{c.wall, c.inodes, c.bytes}
}
