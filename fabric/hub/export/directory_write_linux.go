package export

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/fabric"
)

func (d *directory) write(ctx context.Context, f *file) (version string, sent bool, err error) {
	above, name := path.Split(f.key)
	dir, err := d.openDir(above, true)
	if err == nil {
		defer dir.Close()
		if f.Type == fabric.TypeDir {
			err = d.finishDir(dir, f)
		} else {
			version, sent, err = d.writeEntry(ctx, dir, name, f)
		}
	}
	if errors.Is(err, unix.ENAMETOOLONG) || errors.Is(err, unix.EILSEQ) || errors.Is(err, unix.EFBIG) || errors.Is(err, unix.EACCES) {
		err = fileError{err}
	}
	return version, sent, d.wrap("write", f.key, err)
}

// finishDir gives the export's directory its attributes.
func (d *directory) finishDir(dir *os.File, f *file) error {
	st, _, err := d.examine(dir, ".", f.key)
	if err != nil || d.hasAccess(st, f) && st.Mtim.Nano() == int64(f.Mtime) {
		return err
	}
	if err := setTimes(dir, ".", f, unix.NsecToTimespec(int64(f.Mtime))); err != nil {
		return err
	}
	return d.setAccess(dir, f)
}

// modeOf returns the mode of a file's copy. Nobody gets a setuid program on this machine by writing to a namespace.
// A process that is not root keeps the access that its next run needs, and systemd lets it set those bits on nothing.
func (d *directory) modeOf(f *file) uint32 {
	mode, needed := f.Mode, uint16(0o700)
	if f.Type != fabric.TypeDir {
		needed = 0o400
	}
	if f.Type != fabric.TypeDir || !d.asRoot {
		mode &^= fabric.ModeSetuid | fabric.ModeSetgid
	}
	if !d.asRoot {
		own := fabric.Permissions{UID: f.UID, GID: uint32(os.Getegid()), Mode: mode} // another group gets no more than others have
		mode = own.Within(f.Permissions()).Mode | needed
	}
	return uint32(mode)
}

func (d *directory) hasAccess(st *unix.Stat_t, f *file) bool {
	return st.Mode&^unix.S_IFMT == d.modeOf(f) && (!d.asRoot || st.Uid == f.UID && st.Gid == f.GID)
}

func (d *directory) setAccess(out *os.File, f *file) error {
	if d.asRoot {
		if err := out.Chown(int(f.UID), int(f.GID)); err != nil {
			return err
		}
	}
	return unix.Fchmod(fd(out), d.modeOf(f))
}

func setTimes(dir *os.File, name string, f *file, mtime unix.Timespec) error {
	return unix.UtimesNanoAt(fd(dir), name, []unix.Timespec{unix.NsecToTimespec(int64(f.Atime)), mtime}, unix.AT_SYMLINK_NOFOLLOW)
}

// writeEntry writes a file or link under a temporary name, and then renames it.
func (d *directory) writeEntry(ctx context.Context, dir *os.File, name string, f *file) (version string, sent bool, err error) {
	st, from, err := d.examine(dir, name, f.key)
	if err == nil {
		if current, err := d.isCurrent(ctx, dir, name, f, st, from); current || err != nil {
			return fileVersion(st), false, err
		}
	} else if err != unix.ENOENT {
		return "", false, err
	}
	temporary := d.temporaryPrefix() + rand.Text()
	if f.Type == fabric.TypeSymlink {
		err = d.createLink(dir, temporary, f)
	} else {
		err = d.createFile(ctx, dir, temporary, f)
	}
	if err == nil {
		err = d.replace(dir, temporary, name, f.key)
	}
	if err != nil {
		unix.Unlinkat(fd(dir), temporary, 0) // or else the next run does
		return "", false, err
	}
	st, err = lstatAt(dir, name)
	return fileVersion(st), true, err
}

// replace looks at the name again, since the copy may have taken hours.
func (d *directory) replace(dir *os.File, temporary, name, key string) error {
	if _, _, err := d.examine(dir, name, key); err == unix.ENOENT {
		return renameToFree(dir, temporary, name)
	} else if err != nil {
		return err
	}
	return unix.Renameat(fd(dir), temporary, fd(dir), name)
}

func (d *directory) isCurrent(ctx context.Context, dir *os.File, name string, f *file, st *unix.Stat_t, from string) (bool, error) {
	switch {
	case !d.hasAccess(st, f):
		return false, nil
	case st.Mode&unix.S_IFMT == unix.S_IFLNK:
		return from == f.Target && st.Mtim == d.linkTime(f), nil
	case from != fingerprint(&f.Attr):
		return false, nil
	case !f.verify:
		return true, nil
	}
	in, err := openAt(dir, name, unix.O_RDONLY)
	if err != nil {
		return false, err
	}
	defer in.Close()
	return f.equals(ctx, func(p []byte, off int64) error {
		_, err := in.ReadAt(p, off)
		return err
	})
}

func (d *directory) linkTime(f *file) unix.Timespec {
	return unix.NsecToTimespec(int64(f.Mtime)/1e9*1e9 + d.linkStamp(f.key, f.Target))
}

func (d *directory) createLink(dir *os.File, name string, f *file) error {
	if err := unix.Symlinkat(f.Target, fd(dir), name); err != nil {
		return err
	}
	if d.asRoot {
		if err := chownLink(dir, name, f); err != nil {
			return err
		}
	}
	return setTimes(dir, name, f, d.linkTime(f))
}

// chownLink gives away nothing but a link, even if the directory's owner puts another file under its name.
func chownLink(dir *os.File, name string, f *file) error {
	link, err := openAt(dir, name, unix.O_PATH)
	if err != nil {
		return err
	}
	defer link.Close()
	if _, err := readLink(link, ""); err != nil {
		return errForeign
	}
	return unix.Fchownat(fd(link), "", int(f.UID), int(f.GID), unix.AT_EMPTY_PATH|unix.AT_SYMLINK_NOFOLLOW)
}

func (d *directory) createFile(ctx context.Context, dir *os.File, name string, f *file) error {
	out, err := openAt(dir, name, unix.O_RDWR|unix.O_CREAT|unix.O_EXCL)
	if err != nil {
		return err
	}
	defer out.Close()
	if err := out.Truncate(f.Size); err != nil {
		return err
	}
	for off := int64(0); ; off += pieceSize {
		if off, err = f.nextData(ctx, off); err != nil {
			return err
		}
		if off == f.Size {
			break
		}
		if err := f.withRange(ctx, off, pieceSize, func(p []byte) error { return writeChecked(out, p, off) }); err != nil {
			return err
		}
		f.progress(min(pieceSize, f.Size-off))
	}
	if err := setTimes(dir, name, f, unix.NsecToTimespec(int64(f.Mtime))); err != nil {
		return err
	}
	if err := d.stamp(out, f.key, fingerprint(&f.Attr)); err != nil {
		return err
	}
	if err := d.setAccess(out, f); err != nil {
		return err
	}
	return out.Sync()
}

// zeros is the smallest hole that a copy keeps.
var zeros [64 << 10]byte

// writeChecked writes those blocks of p that are not zero, and reads all of them back into p.
func writeChecked(out *os.File, p []byte, off int64) error {
	at := off
	for block := range slices.Chunk(p, len(zeros)) {
		if !bytes.Equal(block, zeros[:len(block)]) {
			if _, err := out.WriteAt(block, at); err != nil {
				return err
			}
		}
		at += int64(len(block))
	}
	sum := crc32.ChecksumIEEE(p)
	if _, err := out.ReadAt(p, off); err != nil {
		return err
	}
	if crc32.ChecksumIEEE(p) != sum {
		return fmt.Errorf("the bytes at %d differ from what was just written", off)
	}
	return nil
}
