package treecopy

import (
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// replaceFile gives a path the content that fill writes, and leaves it as it was if that fails. It follows a
// symbolic link and keeps the permissions. A device or pipe is written directly.
func replaceFile(path string, fill func(io.Writer) error) error {
	old, err := os.Stat(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if old != nil {
		f, err := os.OpenFile(path, os.O_WRONLY, 0) // a file that may not be written is not replaced either
		if err != nil {
			return err
		}
		if !old.Mode().IsRegular() {
			return errors.Join(fill(f), f.Close())
		}
		f.Close()
		if path, err = filepath.EvalSymlinks(path); err != nil {
			return err
		}
	}
	return renameOver(path, old, fill)
}

func tempBeside(path string) string {
	return filepath.Join(filepath.Dir(path), ".spokefs-cp-"+rand.Text())
}

// renameOver puts a new file in place of whatever is at path. It gets the owner and permissions of old, unless that is nil.
func renameOver(path string, old fs.FileInfo, fill func(io.Writer) error) error {
	mode := fs.FileMode(0o666)
	if old != nil {
		mode = 0o600
	}
	tmp, err := os.OpenFile(tempBeside(path), os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	defer os.Remove(tmp.Name())
	if err = fill(tmp); err == nil && old != nil {
		mode = old.Mode().Perm()
		owner := old.Sys().(*syscall.Stat_t)
		if tmp.Chown(int(owner.Uid), int(owner.Gid)) != nil && tmp.Chown(-1, int(owner.Gid)) != nil {
			mode &^= 0o070 &^ (mode << 3) // another group gets no more than others had
		}
		err = errors.Join(tmp.Chmod(mode), tmp.Sync())
	}
	if err = errors.Join(err, tmp.Close()); err != nil {
		return err
	}
	return os.Rename(tmp.Name(), path)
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
