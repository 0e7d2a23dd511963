package export

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/fabric"
)

// stampXattr holds the stamp of a file or directory.
const stampXattr = "user.spokefs-export"

func (d *directory) stampPrefix(key string, st *unix.Stat_t) string {
	if st.Mode&unix.S_IFMT == unix.S_IFDIR {
		return d.owner.stampPrefix(key, 0, "")
	}
	return d.owner.stampPrefix(key, st.Size, fmt.Sprint(st.Mtim.Nano()))
}

// stamp marks a directory, or a file that has its final size and time, as the export's.
func (d *directory) stamp(f *os.File, key, fingerprint string) error {
	var st unix.Stat_t
	if err := unix.Fstat(fd(f), &st); err != nil {
		return err
	}
	err := unix.Fsetxattr(fd(f), stampXattr, []byte(d.stampPrefix(key, &st)+fingerprint), 0)
	if err == unix.ENOTSUP {
		return errors.New("the file system lacks extended attributes, by which an export knows its own files")
	}
	return err
}

// linkStamp returns the nanoseconds of the time of the export's symbolic link. They stand for its stamp, because a link
// cannot have extended attributes.
func (d *directory) linkStamp(key, target string) int64 {
	n, _ := strconv.ParseInt(digest(d.owner, key, target)[:15], 16, 64)
	return n%999_999_999 + 1
}

// examine returns the fingerprint in a file's stamp, or the target of a link. It fails with ENOENT or errForeign unless
// the export has written what has that name.
func (d *directory) examine(parent *os.File, name, key string) (st *unix.Stat_t, from string, err error) {
	if st, err = lstatAt(parent, name); err != nil {
		return nil, "", err
	}
	ours := false
	switch st.Mode & unix.S_IFMT {
	case unix.S_IFLNK:
		from, err = readLink(parent, name)
		_, nanoseconds := st.Mtim.Unix()
		ours = nanoseconds == d.linkStamp(key, from)
	case unix.S_IFREG, unix.S_IFDIR:
		from, err = readStamp(parent, name)
		from, ours = strings.CutPrefix(from, d.stampPrefix(key, st))
	}
	if err == nil && !ours {
		err = errForeign
	}
	return st, from, err
}

func readLink(parent *os.File, name string) (string, error) {
	p := make([]byte, fabric.MaxTarget+1)
	n, err := unix.Readlinkat(fd(parent), name, p)
	return string(p[:max(n, 0)]), err
}

// readStamp returns "" if there is none that an export could have written.
func readStamp(parent *os.File, name string) (string, error) {
	p, n := make([]byte, 128), 0
	f, err := openAt(parent, name, unix.O_RDONLY)
	if err == nil {
		defer f.Close()
		n, err = unix.Fgetxattr(fd(f), stampXattr, p)
	}
	switch err {
	case nil:
		return string(p[:n]), nil
	case unix.EACCES, unix.ENODATA, unix.ERANGE, unix.ENOTSUP:
		return "", nil
	}
	return "", err
}
