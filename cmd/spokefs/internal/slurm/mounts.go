package slurm

import (
	"errors"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/internal/host/mounts"
)

var errNotOnSpokefs = errors.New("it is not on a FUSE mount of spokefs")

var unescapeMount = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// subtreeAt finds the portal that shows an absolute path without symbolic links. It goes by the kernel's table and
// not by the spoke's, because a container sees a mount under another name, and perhaps only a part of it.
func subtreeAt(mountinfo, name string) (admin.Subtree, error) {
	for _, line := range slices.Backward(strings.Split(mountinfo, "\n")) { // a later mount covers the earlier ones
		parsed := mounts.Parse(line)
		if len(parsed) == 0 {
			continue
		}
		e, root := parsed[0], unescapeMount.Replace(strings.Split(line, " ")[3])
		rel, err := filepath.Rel(e.Dir, name)
		if err != nil || !filepath.IsLocal(rel) {
			continue
		}
		if e.Type == mounts.Type {
			return admin.Subtree{Portal: strings.TrimPrefix(e.Source, mounts.SourcePrefix), Path: path.Join(root, rel)}, nil
		}
		if e.Dir != "/" { // the root may be listed after the mounts on it
			break
		}
	}
	return admin.Subtree{}, errNotOnSpokefs
}
