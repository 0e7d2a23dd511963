package dirsource

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

const whyDenied = "the hub may not read it"

// Inspect looks at the keys of changes again, and returns each as it is now. A key that the hub may not look at is
// skipped, and never gone.
func (s *source) Inspect(ctx context.Context, changes []namespace.ObjectChange) ([]namespace.ObjectChange, []namespace.SourceEntry, error) {
	keys := make([]string, len(changes))
	for i := range changes {
		keys[i] = changes[i].Key
	}
	found := make([]namespace.ObjectChange, len(keys))
	entries := make([]namespace.SourceEntry, len(keys))
	err := s.visit(ctx, keys, func(i int, e *entry) error {
		err := e.err
		if err == nil {
			err = e.describe(&entries[i])
		}
		found[i] = namespace.ObjectChange{Key: e.Key, Gone: absent(err)}
		switch {
		case denied(err), err == nil && changes[i].ETag == unlistedETag:
			entries[i].Skip = whyDenied
		case err == unix.E2BIG:
			entries[i].Skip = fmt.Sprintf("its extended attributes have more than %d bytes", fabric.MaxXattrs)
		case err != nil && !absent(err):
			return err
		case err == nil && entries[i].Skip == "":
			found[i].ETag, found[i].Size, found[i].Mtime = e.ETag, e.Size, entries[i].Attr.Mtime
		}
		return nil
	})
	if err != nil {
		return nil, nil, err
	}
	return found, entries, nil
}

func (e *entry) describe(out *namespace.SourceEntry) error {
	switch {
	case len(e.Key) > namespace.MaxSourceKey:
		out.Skip = fmt.Sprintf("its path has more than %d bytes", namespace.MaxSourceKey)
	case e.Size > fabric.MaxFileSize:
		out.Skip = "it is larger than a file can be"
	case e.kind() != unix.S_IFREG && e.kind() != unix.S_IFDIR && e.kind() != unix.S_IFLNK:
		out.Skip = "it is a device, a pipe or a socket"
	}
	if out.Skip != "" {
		return nil
	}
	out.Attr = fabric.SetAttr{
		Set:  fabric.SetMode | fabric.SetUID | fabric.SetGID | fabric.SetAtime | fabric.SetMtime,
		Mode: e.stat.Mode & fabric.ModeAll, UID: e.stat.Uid, GID: e.stat.Gid,
		Atime: fabric.Time(timeOf(e.stat.Atime).UnixNano()), Mtime: fabric.Time(e.Modified.UnixNano()),
	}
	buf := buffers.Get().(*[1 << 20]byte)
	defer buffers.Put(buf)
	if e.kind() == unix.S_IFLNK {
		n, err := uninterrupted(func() (int, error) { return unix.Readlinkat(e.dir, e.name, buf[:fabric.MaxTarget+1]) })
		out.Link = string(buf[:max(n, 0)])
		return err
	}
	fd, err := openAt(e.dir, e.name, toRead) // the mode does not tell what a file server permits
	if err != nil {
		out.Attr.Mode &^= 0o070 // they may be the mask of an ACL
		return err
	}
	defer unix.Close(fd)
	return readXattrs(fd, buf[:fabric.MaxXattrValue], out)
}

const aclXattr = "system.posix_acl_access"

func readXattrs(fd int, buf []byte, out *namespace.SourceEntry) error {
	n, err := uninterrupted(func() (int, error) { return unix.Flistxattr(fd, nil) })
	if n > 0 {
		n, err = uninterrupted(func() (int, error) { return unix.Flistxattr(fd, buf) })
	}
	if err == unix.ENOTSUP {
		return nil
	}
	if n <= 0 {
		return err
	}
	size := 0
	for _, name := range slices.Sorted(strings.SplitSeq(string(buf[:n]), "\x00")) {
		if name != aclXattr && !namespace.SourceXattr(name) {
			continue
		}
		switch n, err := uninterrupted(func() (int, error) { return unix.Fgetxattr(fd, name, buf) }); {
		case err == unix.ENODATA:
		case err != nil:
			return err
		case name == aclXattr:
			out.Attr.Mode = modeWithoutACL(out.Attr.Mode, buf[:n])
		case size+len(name)+n > fabric.MaxXattrs:
			return unix.E2BIG
		default:
			size += len(name) + n
			out.Xattrs = append(out.Xattrs, namespace.Xattr{Name: name, Value: slices.Clone(buf[:n])})
		}
	}
	return nil
}

// modeWithoutACL returns a mode that gives nobody more than a POSIX ACL does. The group's bits of a file with an ACL are only
// a mask, and an entry can give a user or a group less than all others have.
func modeWithoutACL(mode uint16, acl []byte) uint16 {
	const header, size = 4, 8
	const namedUser, ownGroup, namedGroup = 2, 4, 8
	mask := mode >> 3 & 7
	for at := header; at+size <= len(acl); at += size {
		lacks := 7 &^ (binary.LittleEndian.Uint16(acl[at+2:]) & mask)
		switch binary.LittleEndian.Uint16(acl[at:]) {
		case namedUser:
			mode &^= lacks<<3 | lacks
		case ownGroup:
			mode &^= lacks << 3
		case namedGroup:
			mode &^= lacks
		}
	}
	return mode
}
