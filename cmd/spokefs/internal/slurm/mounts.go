package slurm

import (
	"errors"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/protocols/fuse/mounts"
)

var errNotOnSpokefs = errors.New("it is not on a FUSE mount of spokefs")

// subtreeAt finds the portal that shows an absolute path without symbolic links.
func subtreeAt(table, name string) (admin.Subtree, error) {
	at, ok := mounts.PortalAt(table, name)
	if !ok {
		return admin.Subtree{}, errNotOnSpokefs
	}
	return admin.Subtree{Portal: at.Portal, Path: at.Path}, nil
}
