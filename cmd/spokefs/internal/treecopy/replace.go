package treecopy

import (
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/spokefs/spokefs/fabric"
)

// replaceFile gives a path the content that fill writes, and leaves it as it was if that fails. It follows a
// symbolic link. A device or pipe is written directly.
func replaceFile(path string, source fabric.Permissions, fill func(io.Writer) error) error {
	old, err := os.Stat(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if old != nil && (!old.Mode().IsRegular() || source.Mode&0o222 != 0) { // an earlier copy of a read-only file is read-only too
		f, err := os.OpenFile(path, os.O_WRONLY, 0) // a file that may not be written is not replaced either
		if err != nil {
			return err
		}
		if !old.Mode().IsRegular() {
			return errors.Join(fill(f), f.Close())
		}
		f.Close()
	}
	if old != nil {
		if path, err = filepath.EvalSymlinks(path); err != nil {
			return err
		}
	}
	return renameOver(path, old, source, fill)
}

func tempBeside(path string) string {
	return filepath.Join(filepath.Dir(path), ".spokefs-cp-"+rand.Text())
}

// renameOver puts a copy in place of whatever is at path. old is the file that it replaces, or nil.
func renameOver(path string, old fs.FileInfo, source fabric.Permissions, fill func(io.Writer) error) error {
	tmp, err := os.OpenFile(tempBeside(path), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer os.Remove(tmp.Name())
	if err = fill(tmp); err == nil && old == nil {
		err = setPermissions(tmp, source, !source.Reading(fabric.TypeFile).SameForAll())
	} else if err == nil {
		err = errors.Join(setPermissions(tmp, permissionsOf(old).Overwritten(source), true), tmp.Sync())
	}
	if err = errors.Join(err, tmp.Close()); err != nil {
		return err
	}
	return os.Rename(tmp.Name(), path)
}

// finishDir gives a new directory the permissions of its source.
func finishDir(name string, source fabric.Permissions) error {
	dir, err := os.OpenFile(name, os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	return errors.Join(setPermissions(dir, source, !source.SameForAll()), dir.Close())
}

// setPermissions sets the mode of a new file, and with owners also its owner and group, as far as the process may. Another group
// gets no more than others have.
func setPermissions(f *os.File, p fabric.Permissions, owners bool) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if owners && f.Chown(int(p.UID), int(p.GID)) != nil && f.Chown(-1, int(p.GID)) != nil {
		p.Mode &^= 0o070 &^ (p.Mode << 3)
	}
	err = syscall.Fchmod(int(f.Fd()), uint32(p.Mode|permissionsOf(info).Mode&fabric.ModeSetgid))
	if errors.Is(err, syscall.EPERM) || errors.Is(err, errors.ErrUnsupported) { // the disk has no modes
		return nil
	}
	return os.NewSyscallError("set the mode of "+f.Name(), err)
}

// replaceWithLink puts a symbolic link in place of whatever is at path, unless that is a directory.
func replaceWithLink(path, target string) error {
	tmp := tempBeside(path)
	if err := os.Symlink(target, tmp); err != nil {
		return err
	}
	defer os.Remove(tmp)
	return os.Rename(tmp, path)
}

func isLink(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.Mode()&fs.ModeSymlink != 0
}
