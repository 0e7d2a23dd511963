package machine

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/storage/disk"
)

// Every release locks a data directory's file LOCK before it changes anything there, and none follows a symbolic link to
// do so. A directory that needs a cluster version is therefore marked by making LOCK a link, whose target names that
// version. Releases before 0.6.0 fail to open it, and later ones compare the version. See docs/internals/formats/lock.md.

const markPrefix = lockFile + ".needs-cluster-version-"

// lastUnmarked is the last cluster version without a mark. Release 0.5.0 supports it, and would refuse any mark.
const lastUnmarked = 13

// lockName returns the name of the file that is locked: the target of the mark, or lockFile if there is none.
func lockName(dir disk.Dir) string {
	target, err := os.Readlink(filepath.Join(dir.Path(), lockFile))
	if err != nil || !strings.HasPrefix(target, markPrefix) {
		return lockFile
	}
	return target
}

// checkMark refuses a directory that needs a later cluster version than newest.
func checkMark(dir disk.Dir, newest uint32) error {
	number, marked := strings.CutPrefix(lockName(dir), markPrefix)
	if !marked {
		return nil
	}
	needed, err := strconv.ParseUint(number, 10, 32)
	if err == nil && uint32(needed) <= newest {
		return nil
	}
	return &fabric.Error{
		Op: "open " + dir.Path(), Code: fabric.Unsupported,
		Err: fmt.Errorf("it has data of cluster version %q, and this release supports up to %d: start a newer release", number, newest),
	}
}

// marker marks a directory that this process has locked.
type marker struct {
	dir disk.Dir

	mu      sync.Mutex // serializes marking
	durable uint32     // the version that this process has made sure of
}

// mark implements host.DataDir.Mark.
func (m *marker) mark(version uint32) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if version <= max(m.durable, lastUnmarked) {
		return nil
	}
	var err error
	if checkMark(m.dir, version-1) == nil { // a mark is never lowered
		err = m.relink(markPrefix + fmt.Sprint(version))
	}
	if err == nil {
		err = m.dir.Sync()
	}
	if err != nil {
		return fmt.Errorf("mark %s for cluster version %d: %w", m.dir.Path(), version, err)
	}
	m.durable = version
	return nil
}

// relink gives the locked file a further name, and points lockFile at that. The file stays the same, and so do its lock
// and the LockID. Earlier names stay too, because another process may be about to lock one.
func (m *marker) relink(name string) error {
	const fresh = lockFile + ".new"
	for _, left := range []string{name, fresh} { // by a crash
		err := m.dir.Remove(left)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if err := m.dir.Link(lockName(m.dir), name); err != nil {
		return err
	}
	if err := os.Symlink(name, filepath.Join(m.dir.Path(), fresh)); err != nil {
		return err
	}
	return m.dir.Rename(fresh, lockFile)
}
