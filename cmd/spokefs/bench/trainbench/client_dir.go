package trainbench

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// DirTarget returns the target for a directory on any file system.
func DirTarget(name, dir string) Target {
	return Target{Name: name, Connect: func() (Client, error) { return dirClient(dir), nil }}
}

type dirClient string

func (dirClient) Close() error { return nil }

func (c dirClient) List(_ context.Context, dir string) (files, dirs []string, err error) {
	entries, err := os.ReadDir(filepath.Join(string(c), dir))
	for _, e := range entries {
		if e.IsDir() {
			dirs = append(dirs, e.Name())
		} else {
			files = append(files, e.Name())
		}
	}
	return files, dirs, err
}

// Open bypasses package os, which would add poller calls that a loader does not make.
func (c dirClient) Open(_ context.Context, name string, _ bool) (Handle, error) {
	name = filepath.Join(string(c), name)
	for {
		fd, err := unix.Open(name, unix.O_RDONLY|unix.O_CLOEXEC, 0)
		switch err {
		case nil:
			return descriptor(fd), nil
		case unix.EINTR:
		default:
			return nil, &os.PathError{Op: "open", Path: name, Err: err}
		}
	}
}

type descriptor int

func (fd descriptor) ReadAt(p []byte, off int64) (total int, err error) {
	for total < len(p) {
		n, err := unix.Pread(int(fd), p[total:], off+int64(total))
		switch {
		case err == unix.EINTR:
		case err != nil:
			return total, err
		case n == 0:
			return total, io.EOF
		default:
			total += n
		}
	}
	return total, nil
}

// Close drops the file's pages, which stands in for a data set much larger than memory.
func (fd descriptor) Close() error {
	return errors.Join(unix.Fadvise(int(fd), 0, 0, unix.FADV_DONTNEED), unix.Close(int(fd)))
}
