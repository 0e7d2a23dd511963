// Package atomicfile replaces a small file in one step.
package atomicfile

import (
	"errors"
	"os"
	"path/filepath"
)

// Write creates or replaces a file. Readers see the old content or the new, also after a power loss. The file has
// exactly the given mode, and never a wider one.
func Write(path string, content []byte, mode os.FileMode) error {
	f, err := os.CreateTemp(filepath.Dir(path), ".new-")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = f.Write(content)
	if err := errors.Join(err, f.Chmod(mode), f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}
