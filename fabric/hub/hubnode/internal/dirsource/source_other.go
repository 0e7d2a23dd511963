//go:build !linux

package dirsource

import (
	"errors"

	"github.com/spokefs/spokefs/storage"
)

// Source fails on this system.
func (r *Root) Source(string) (storage.Source, error) {
	return nil, errors.New("only a hub on Linux can import a directory")
}
