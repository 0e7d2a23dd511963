package dirsource

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/storage"
)

// source implements storage.Source, and the further methods that the hub asks of a directory.
type source struct {
	root    *Root
	below   string       // the top's path from the root
	window  int          // see defaultWindow
	overdue atomic.Int32 // of all calls but reads, one of which may be waiting for a tape

	mu         sync.Mutex // guards the fields below
	walks      []*walk    // unfinished listings, oldest first
	passedOver []string
}

// Source returns the directory at a relative path. It does not touch the file system.
func (r *Root) Source(below string) (storage.Source, error) {
	if !filepath.IsLocal(below) {
		return nil, fmt.Errorf("%q is not below %s", below, r.path)
	}
	return &source{root: r, below: below, window: defaultWindow}, nil
}

// absent reports whether an error says that a key does not exist, or is of another type.
func absent(err error) bool { return err == unix.ENOENT || err == unix.ENOTDIR || err == unix.ELOOP }

func denied(err error) bool { return err == unix.EACCES || err == unix.EPERM }

// outage returns an error that makes imports and reads wait.
func (s *source) outage(key string, err error) error {
	if err == nil {
		return nil
	}
	if !errors.Is(err, storage.ErrUnavailable) {
		err = fmt.Errorf("%w: %w", err, storage.ErrUnavailable)
	}
	return fmt.Errorf("%q: %w", path.Join(s.root.path, s.below, key), err)
}

// uninterrupted repeats a system call that a signal has ended, as happens on network and FUSE file systems.
func uninterrupted(call func() (int, error)) (int, error) {
	for {
		if n, err := call(); err != unix.EINTR {
			return n, err
		}
	}
}

func openAt(dir int, name string, flags int) (int, error) {
	return uninterrupted(func() (int, error) { return unix.Openat(dir, name, flags|unix.O_CLOEXEC, 0) })
}

// toRead opens neither a link's target, nor waits for the writer of a pipe that has taken a file's place.
const toRead = unix.O_RDONLY | unix.O_NOFOLLOW | unix.O_NONBLOCK | unix.O_NOCTTY

// descend closes dir, and returns the directory at a path below it. It goes name by name, because openat2 is missing from
// the kernels of many Lustre clients.
func descend(dir int, below string) (int, error) {
	for name := range strings.FieldsFuncSeq(below, func(r rune) bool { return r == '/' }) {
		if name == ".." {
			unix.Close(dir)
			return -1, unix.ENOENT
		}
		next, err := openAt(dir, name, unix.O_PATH|unix.O_DIRECTORY|unix.O_NOFOLLOW)
		unix.Close(dir)
		if err != nil {
			return -1, err
		}
		dir = next
	}
	return dir, nil
}

// openFolder returns an O_PATH descriptor. A failure to reach the top is neither absent nor denied, so it is an outage.
func (s *source) openFolder(key string) (int, error) {
	dir, err := openAt(unix.AT_FDCWD, s.root.path, unix.O_PATH|unix.O_DIRECTORY)
	if err == nil {
		dir, err = descend(dir, s.below+"/.")
	}
	if err == unix.ENOTDIR {
		return -1, errors.New("the source is not a directory, or its path has a symbolic link")
	}
	if err != nil {
		return -1, fmt.Errorf("cannot open the source: %w", err)
	}
	return descend(dir, key)
}

// split returns the key of an entry's directory, and its name there.
func split(key string) (folder, name string) {
	if key == "" {
		return "", "."
	}
	return path.Split(strings.TrimSuffix(key, "/"))
}

func isFolder(key string) bool { return key == "" || strings.HasSuffix(key, "/") }

var buffers = sync.Pool{New: func() any { return new([1 << 20]byte) }}

// Get implements storage.Source. ErrChanged may also be due to an outage, which CheckMounted tells.
func (s *source) Get(ctx context.Context, key, etag string, off int64, p []byte) error {
	v := parseVersion(etag)
	v.exact = true
	return s.get(ctx, key, &v, off, p)
}

// GetSimilar is Get, but accepts any file whose attributes allow it to have the version's bytes. The caller must check those.
func (s *source) GetSimilar(ctx context.Context, key, etag string, off int64, p []byte) error {
	v := parseVersion(etag)
	return s.get(ctx, key, &v, off, p)
}

func (s *source) get(ctx context.Context, key string, v *version, off int64, p []byte) error {
	buf := buffers.Get().(*[1 << 20]byte) // an abandoned read must not write to p, and keeps this buffer
	for len(p) > 0 {
		part, at := buf[:min(len(p), len(buf))], off
		err := s.root.bounded(ctx, nil, func(func()) error { return s.read(key, v, at, part) })
		switch {
		case absent(err):
			return fmt.Errorf("%q: %w", key, storage.ErrChanged)
		case denied(err):
			return fmt.Errorf("%q: %s: %w", key, whyDenied, storage.ErrDenied)
		case err != nil:
			return s.outage(key, err)
		}
		p = p[copy(p, part):]
		off += int64(len(part))
	}
	buffers.Put(buf)
	return nil
}

// read fills p from one version of a file. It fails with ENOENT if the file is another version before or after.
func (s *source) read(key string, v *version, off int64, p []byte) error {
	folder, name := split(key)
	dir, err := s.openFolder(folder)
	if err != nil {
		return err
	}
	defer unix.Close(dir)
	if err := v.checkName(dir, name); err != nil {
		return err
	}
	fd, err := openAt(dir, name, toRead)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	err = readFull(fd, off, p)
	return cmp.Or(v.checkFile(fd), err)
}

func readFull(fd int, off int64, p []byte) error {
	for len(p) > 0 {
		n, err := uninterrupted(func() (int, error) { return unix.Pread(fd, p, off) })
		if n <= 0 {
			return cmp.Or(err, io.ErrUnexpectedEOF)
		}
		p = p[n:]
		off += int64(n)
	}
	return nil
}

func statAt(dir int, name string, flags int) (st unix.Statx_t, err error) {
	_, err = uninterrupted(func() (int, error) {
		return 0, unix.Statx(dir, name, flags|unix.AT_SYMLINK_NOFOLLOW|unix.AT_EMPTY_PATH, unix.STATX_BASIC_STATS, &st)
	})
	return st, err
}

// timeOf keeps a time within the years 1678 to 2262, which nanoseconds in 64 bits can express.
func timeOf(t unix.StatxTimestamp) time.Time {
	const most = (1<<63-1)/int64(time.Second) - 1
	return time.Unix(min(max(t.Sec, -most), most), int64(t.Nsec))
}
