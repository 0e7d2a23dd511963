package disk

import (
	"errors"
	"fmt"
	"io/fs"
)

// maxSmallFile is the most that ReadFile reads, in bytes.
const maxSmallFile = 64 << 20

// ReadFile returns the content of a small file, or nothing if the file does not exist.
func ReadFile(dir Dir, name string) ([]byte, error) {
	f, err := dir.Open(name, ReadOnly)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer f.Close()
	n, err := f.Size()
	if err != nil || n == 0 {
		return nil, err
	}
	if n > maxSmallFile {
		return nil, fmt.Errorf("%s has %d bytes, and the limit is %d", name, n, maxSmallFile)
	}
	p := make([]byte, n)
	_, err = f.ReadAt(p, 0)
	return p, err
}

// WriteFile replaces a small file atomically and durably.
func WriteFile(dir Dir, name string, p []byte) error {
	tmp := name + ".new"
	if _, err := dir.Stat(tmp); err == nil {
		if err := dir.Remove(tmp); err != nil {
			return err
		}
	}
	f, err := dir.Open(tmp, CreateNew)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(p, 0)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return errors.Join(dir.Rename(tmp, name), dir.Sync())
}
