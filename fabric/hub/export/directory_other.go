//go:build !linux

package export

import "errors"

// OpenDirectory fails, because only Linux is supported.
func OpenDirectory(base, below string, owner Owner) (Target, error) {
	return nil, errors.New("an export to a directory needs Linux")
}
