// Package recoverykey keeps a hub's recovery key in a file outside its data directory, and opens a restored authority with it.
// The file has one key on each line. None is ever removed, because it may be the only copy for an earlier hub.
package recoverykey

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/internal/base/textfile"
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

// Keep adds a key to a file that lacks it, and reports whether it has done so. A file that only the operator can read counts as
// having the key.
func Keep(file string, key identity.RecoveryKey) (added bool, _ error) {
	keys, err := Read(file)
	if _, absent := os.Stat(file); slices.Contains(keys, key) || errors.Is(err, fs.ErrPermission) && absent == nil {
		return false, nil
	} else if err != nil {
		return false, err
	}
	line := key.Text() + "\n"
	if len(keys) > 0 { // an editor may have dropped the last line's end
		line = "\n" + line
	}
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return false, err
	}
	_, err = f.WriteString(line)
	err = errors.Join(err, f.Sync(), f.Close())
	return err == nil, err
}
