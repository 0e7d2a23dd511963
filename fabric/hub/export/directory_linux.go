package export

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/fabric"
)

// directory is a Target in the local file system. It opens each path one name at a time and follows no symbolic link, so
// neither an exported link nor a user of the target can lead it elsewhere.
type directory struct {
	top    *os.File
	owner  Owner
	asRoot bool
}

// OpenDirectory returns the target at a clean relative path below a directory, and creates it if necessary. base must
// exist, and is the only part that may have symbolic links.
func OpenDirectory(base, below string, owner Owner) (Target, error) {
	at, err := os.OpenFile(base, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return nil, err
	}
	d := &directory{owner: owner, asRoot: os.Geteuid() == 0}
	for rest := below; rest != "" && rest != "." && err == nil; {
		var name string
		parent := at
		if name, rest, _ = strings.Cut(rest, "/"); rest != "" {
			unix.Mkdirat(fd(parent), name, 0o755) // a failure shows in the next call
		}
		at, err = d.ensureDir(parent, name, "")
		parent.Close()
	}
	if errors.Is(err, errForeign) {
		err = errors.New("a part of the path is a file or a symbolic link")
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path.Join(base, below), err)
	}
	d.top = at
	return d, nil
}

func fd(f *os.File) int { return int(f.Fd()) }

// openAt opens a name in a directory. It fails with errForeign for a link, or for a file if a directory is wanted.
func openAt(dir *os.File, name string, flags int) (*os.File, error) {
	for {
		n, err := unix.Openat(fd(dir), name, flags|unix.O_NOFOLLOW|unix.O_CLOEXEC|unix.O_NONBLOCK, 0o600)
		switch err {
		case nil:
			return os.NewFile(uintptr(n), path.Join(dir.Name(), name)), nil
		case unix.ELOOP, unix.ENOTDIR:
			return nil, errForeign
		case unix.EINTR:
		default:
			return nil, err
		}
	}
}

// openDir opens the directory with a key.
func (d *directory) openDir(key string, create bool) (*os.File, error) {
	at, err := openAt(d.top, ".", unix.O_DIRECTORY)
	for rest := key; rest != "" && err == nil; {
		var name string
		parent := at
		if name, rest, _ = strings.Cut(rest, "/"); create {
			at, err = d.ensureDir(parent, name, key[:len(key)-len(rest)])
		} else {
			at, err = openAt(parent, name, unix.O_DIRECTORY)
		}
		parent.Close()
	}
	return at, err
}

// ensureDir opens a directory. If it is missing, it appears with its stamp, and is private until it gets its mode.
func (d *directory) ensureDir(parent *os.File, name, key string) (*os.File, error) {
	if dir, err := openAt(parent, name, unix.O_DIRECTORY); err != unix.ENOENT {
		return dir, err
	}
	temporary := d.temporaryPrefix() + rand.Text()
	if err := unix.Mkdirat(fd(parent), temporary, 0o700); err != nil {
		return nil, err
	}
	defer unix.Unlinkat(fd(parent), temporary, unix.AT_REMOVEDIR)
	dir, err := openAt(parent, temporary, unix.O_DIRECTORY)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	if err := d.stamp(dir, key, ""); err != nil {
		return nil, err
	}
	if err := renameToFree(parent, temporary, name); err != nil && err != errForeign {
		return nil, err
	}
	return openAt(parent, name, unix.O_DIRECTORY)
}

// temporaryPrefix begins the names of what is being written. The next run removes those that a crash leaves.
func (d *directory) temporaryPrefix() string { return ".spokefs-" + string(d.owner) + "-" }

// renameToFree renames within a directory, or fails with errForeign if the new name is taken.
func renameToFree(dir *os.File, from, to string) error {
	err := unix.Renameat2(fd(dir), from, fd(dir), to, unix.RENAME_NOREPLACE)
	if err == unix.EINVAL { // NFS lacks the flag
		if _, err = lstatAt(dir, to); err != unix.ENOENT {
			return cmp.Or(err, errForeign)
		}
		err = unix.Renameat(fd(dir), from, fd(dir), to)
	}
	if err == unix.EEXIST || err == unix.ENOTEMPTY {
		return errForeign
	}
	return err
}

func lstatAt(dir *os.File, name string) (*unix.Stat_t, error) {
	st := &unix.Stat_t{}
	return st, unix.Fstatat(fd(dir), name, st, unix.AT_SYMLINK_NOFOLLOW)
}

func fileVersion(st *unix.Stat_t) string { return fmt.Sprint(st.Ino, st.Size, st.Ctim.Nano()) }

// wrap adds the path to an error.
func (d *directory) wrap(op, key string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s %s: %w", op, path.Join(d.top.Name(), key), err)
}

func (*directory) key(path string, _ *fabric.Attr) (string, error) { return path, nil }

func (d *directory) keeps(key string) (_ fabric.Permissions, ok bool) {
	dir, err := d.openDir(key, false)
	if err != nil {
		return fabric.Permissions{}, false
	}
	defer dir.Close()
	st, _, err := d.examine(dir, ".", key)
	if err == nil || st == nil {
		return fabric.Permissions{}, false
	}
	return fabric.Permissions{UID: st.Uid, GID: st.Gid, Mode: uint16(st.Mode) & fabric.ModePerm}, true
}

func (d *directory) sync() error { return d.wrap("sync", "", unix.Syncfs(fd(d.top))) }

// Close implements Target.
func (d *directory) Close() error { return d.top.Close() }

func (d *directory) list(ctx context.Context, found func(key, version string)) error {
	return d.wrap("list", "", listDir(ctx, d.top, ".", "", found))
}

// listDir reports directories without a version, because the run itself changes their times.
func listDir(ctx context.Context, parent *os.File, name, key string, found func(key, version string)) error {
	dir, err := openAt(parent, name, unix.O_DIRECTORY)
	if err == unix.EACCES && key != "" && isAnothers(parent, name) { // such as lost+found
		return nil
	} else if err != nil {
		return err
	}
	defer dir.Close()
	found(key, "")
	for ctx.Err() == nil {
		names, err := dir.Readdirnames(pageSize)
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		for _, name := range names {
			st, err := lstatAt(dir, name)
			if err == nil && st.Mode&unix.S_IFMT == unix.S_IFDIR {
				err = listDir(ctx, dir, name, key+name+"/", found)
			} else if err == nil {
				found(key+name, fileVersion(st))
			}
			if err != nil && err != unix.ENOENT {
				return err
			}
		}
	}
	return ctx.Err()
}

// isAnothers reports whether a directory belongs to another user. One of the export's own may hold files that must go.
func isAnothers(parent *os.File, name string) bool {
	st, err := lstatAt(parent, name)
	return err == nil && int(st.Uid) != os.Geteuid()
}

func (d *directory) remove(_ context.Context, key string, _ func() error) error {
	switch err := d.unlink(key); err {
	case unix.ENOENT:
		return nil
	case unix.ENOTEMPTY:
		return errForeign
	default:
		return d.wrap("remove", key, err)
	}
}

func (d *directory) unlink(key string) error {
	above, name := path.Split(strings.TrimSuffix(key, "/"))
	parent, err := d.openDir(above, false)
	if err != nil {
		return err
	}
	defer parent.Close()
	if !strings.HasPrefix(name, d.temporaryPrefix()) {
		if _, _, err := d.examine(parent, name, key); err != nil {
			return err
		}
	}
	if isDirKey(key) {
		return unix.Unlinkat(fd(parent), name, unix.AT_REMOVEDIR)
	}
	return unix.Unlinkat(fd(parent), name, 0)
}
