package slurm

import (
	"errors"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/internal/base/mountinfo"
	"github.com/spokefs/spokefs/internal/host/mounts"
)

var errNotOnSpokefs = errors.New("it is not on a FUSE mount of spokefs")

// subtreeAt finds the portal that shows an absolute path without symbolic links. It goes by the kernel's table and
// not by the spoke's, because a container sees a mount under another name, and perhaps only a part of it.
func subtreeAt(table, name string) (admin.Subtree, error) {
	for _, e := range slices.Backward(mountinfo.Parse(table)) { // a later mount covers the earlier ones
		rel, err := filepath.Rel(e.Dir, name)
		if err != nil || !filepath.IsLocal(rel) {
			continue
		}
		if e.Type == mounts.Type {
			return admin.Subtree{Portal: strings.TrimPrefix(e.Source, mounts.SourcePrefix), Path: path.Join(e.Root, rel)}, nil
		}
		if e.Dir != "/" { // the root may be listed after the mounts on it
			break
		}
	}
	return admin.Subtree{}, errNotOnSpokefs
}
