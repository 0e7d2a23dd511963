// Package recoverykey keeps a hub's recovery key in a file outside its data directory.
// The file has one key on each line. None is ever removed, because it may be the only copy for an earlier hub.
package recoverykey

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"syscall"

	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/internal/textfile"
)

// Read returns the keys in a file, and none if there is no such file.
func Read(file string) ([]identity.RecoveryKey, error) {
	text, err := textfile.Read(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	keys, err := identity.ParseRecoveryKeys(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return keys, nil
}

// Keep adds a key to a file that lacks it, and reports whether it has done so. Root gives the file to the owner of the data directory,
// who runs the hub and its restores.
func Keep(file, data string, key identity.RecoveryKey) (added bool, _ error) {
	keys, err := Read(file)
	if err != nil {
		return false, err
	}
	if added = !slices.Contains(keys, key); added {
		line := key.Text() + "\n"
		if len(keys) > 0 { // an editor may have dropped the end of the last line
			line = "\n" + line
		}
		if err := appendTo(file, line); err != nil {
			return false, err
		}
	}
	return added, giveToOwnerOf(data, file)
}

func appendTo(file, text string) error {
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Sync(), f.Close())
}

func giveToOwnerOf(dir, file string) error {
	info, err := os.Stat(dir)
	if err != nil {
		return nil // a simulated hub has none
	}
	if owner := info.Sys().(*syscall.Stat_t); os.Geteuid() == 0 && owner.Uid != 0 {
		return os.Lchown(file, int(owner.Uid), int(owner.Gid))
	}
	return nil
}
