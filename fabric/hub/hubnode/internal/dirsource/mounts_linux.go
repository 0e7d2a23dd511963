package dirsource

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/fabric/namespace"
)

// mount returns the end of a directory's ETag. For the top and for mount points, it has the type of the file system and the
// number of levels up to its mount point. Unmounting changes one of them, and mounting again brings both back.
func (e *entry) mount() (string, error) {
	levels := 0
	for at, above := e.stat, e.name+"/.."; ; above += "/.." {
		if e.Key != "" {
			above = "" // the parent is at hand, even if the directory may not be searched
		}
		parent, err := statAt(e.dir, above, 0)
		if err != nil {
			return "", err
		}
		if isMountPoint(&at, &parent) {
			break
		}
		if e.Key != "" {
			return "", nil
		}
		at = parent
		levels++
	}
	fd, err := openAt(e.dir, e.name, unix.O_PATH|unix.O_DIRECTORY|unix.O_NOFOLLOW)
	if err != nil {
		return "", err
	}
	defer unix.Close(fd)
	var fs unix.Statfs_t
	_, err = uninterrupted(func() (int, error) { return 0, unix.Fstatfs(fd, &fs) })
	return fmt.Sprintf("@%x.%d", uint32(fs.Type), levels), err
}

// isMountPoint also works before Linux 5.8, which has added the attribute, except for bind mounts within a file system.
func isMountPoint(dir, parent *unix.Statx_t) bool {
	return dir.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0 ||
		dir.Dev_major != parent.Dev_major || dir.Dev_minor != parent.Dev_minor || dir.Ino == parent.Ino
}

// stillMounted compares two ETags of a directory. The same inode may be mounted in another way, as on the file server
// itself, and another inode in the same mount is a directory that its owner has replaced.
func stillMounted(was, now string) bool {
	_, oldMount, _ := strings.Cut(was, "@")
	_, newMount, mounted := strings.Cut(now, "@")
	oldInode, _, _ := strings.Cut(was, ".")
	newInode, _, _ := strings.Cut(now, ".")
	return mounted && (oldMount == newMount || oldInode == newInode)
}

var (
	errEmpty     = errors.New("the directory is empty; is its file system mounted?")
	errUnmounted = errors.New("the file system that was imported from here is not mounted; " +
		"if it is gone for good, remove the imported directory")
)

// CheckMounted fails with storage.ErrUnavailable if the source or a mount among folders is empty, or has lost the file
// system that it had when it got its ETag.
func (s *source) CheckMounted(ctx context.Context, folders []namespace.Object) error {
	if err := s.root.bounded(ctx, &s.overdue, func(func()) error { return s.checkNotEmpty("") }); err != nil {
		return s.outage("", err)
	}
	var keys, etags []string
	for _, f := range folders {
		if strings.Contains(f.ETag, "@") {
			keys = append(keys, f.Key)
			etags = append(etags, f.ETag)
		}
	}
	return s.visit(ctx, keys, func(i int, e *entry) error {
		err := e.err
		if stillMounted(etags[i], e.ETag) {
			err = s.checkNotEmpty(e.Key)
		} else if !denied(err) {
			err = errUnmounted
		}
		if denied(err) { // nothing below a denied key is found to be gone
			return nil
		}
		return err
	})
}

func (s *source) checkNotEmpty(folder string) error {
	result := errEmpty
	err := s.eachName(folder, func() {}, func(name string) bool {
		if name != "lost+found/" { // even a new volume has it
			result = nil
		}
		return result != nil
	})
	return cmp.Or(err, result)
}

// checkApart refuses a source that overlaps the hub's own files, which have the keys of all namespaces.
func (s *source) checkApart() error {
	top := strings.TrimSuffix(filepath.Join(realPath(s.root.path), s.below), "/") + "/"
	for _, own := range s.root.own {
		if p := realPath(own) + "/"; strings.HasPrefix(p, top) || strings.HasPrefix(top, p) {
			return fmt.Errorf("the directory overlaps %s, which is the hub's own", own)
		}
	}
	return nil
}

// realPath returns an absolute path, which has no symbolic links if it exists.
func realPath(p string) string {
	if abs, err := filepath.Abs(p); err == nil {
		p = abs
	}
	if resolved, err := filepath.EvalSymlinks(p); err == nil {
		return resolved
	}
	return p
}
