package spoke

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"path"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
)

// HotFile is a file that clients have read.
type HotFile struct {
	Path   string
	Bytes  int64
	Waited time.Duration
}

// maxHotFiles bounds the files that HotFiles keeps count of. Files beyond them are left out.
const maxHotFiles = 1 << 16

// HotFiles watches reads until ctx ends, and returns the n files of which most was read.
func (pf *prefetcher) HotFiles(ctx context.Context, n int) ([]HotFile, error) {
	seen := map[fabric.Ino]HotFile{}
	_, err := pf.prefetch.Trace(ctx, func() {}, func(a *prefetch.Access) bool {
		f, known := seen[a.Ino]
		switch {
		case !known && len(seen) == maxHotFiles:
		case a.Op == prefetch.Read:
			f.Bytes += max(a.Len, 0)
			seen[a.Ino] = f
		case a.Op == prefetch.Wait:
			f.Waited += a.Waited
			seen[a.Ino] = f
		}
		return true
	})
	inos := slices.SortedFunc(maps.Keys(seen), func(a, b fabric.Ino) int {
		return cmp.Or(cmp.Compare(seen[b].Bytes, seen[a].Bytes), cmp.Compare(a, b))
	})
	var hot []HotFile
	for i, p := range pf.cachedPaths(inos[:min(n, len(inos))], math.MaxInt) {
		f := seen[inos[i]]
		f.Path = p
		hot = append(hot, f)
	}
	return hot, err
}

// maxNameSearch is the largest directory in which PathOf looks for a name. It is called on the path of requests.
const maxNameSearch = 1 << 14

// PathOf returns a path of an inode in the namespace, from cached names alone. A part that is not cached, or is in a
// very large directory, is written as "#" and its inode number.
func (s *Spoke) PathOf(ino fabric.Ino) string {
	return s.cachedPaths([]fabric.Ino{ino}, maxNameSearch)[0]
}

// cachedPaths returns the paths of a few inodes. Unlike pathFinder, it keeps no names but theirs. It reads each
// directory once, unless that has more than maxEntries.
func (s *coherentState) cachedPaths(inos []fabric.Ino, maxEntries int) []string {
	const maxDepth = 256
	s.mu.Lock()
	defer s.mu.Unlock()
	chains := make([][]fabric.Ino, len(inos))
	names := map[fabric.Ino]string{}
	dirs := map[fabric.Ino]bool{}
	for i, ino := range inos {
		for ; ino != fabric.RootIno && ino != 0 && len(chains[i]) < maxDepth; ino = s.meta.parentOf(ino) {
			chains[i] = append(chains[i], ino)
			names[ino] = fmt.Sprintf("#%d", ino)
			dirs[s.meta.parentOf(ino)] = true
			if n := s.meta.inodes[ino]; n != nil && n.name != "" && ino.Snapshot() != 0 { // a catalogue's entries are not cached
				names[ino] = n.name
			}
		}
	}
	for dir := range dirs {
		if d := s.meta.dirs[dir]; d != nil && len(d.entries) <= maxEntries {
			for name, e := range d.entries {
				if names[e.ino] != "" && s.meta.parentOf(e.ino) == dir {
					names[e.ino] = name
				}
			}
		}
	}
	paths := make([]string, len(inos))
	for i, chain := range chains {
		for _, ino := range chain {
			paths[i] = path.Join(names[ino], paths[i])
		}
		paths[i] = "/" + paths[i]
	}
	return paths
}

// parentOf returns the directory in which an inode was last found, or 0.
func (m *metaCache) parentOf(ino fabric.Ino) fabric.Ino {
	switch n := m.inodes[ino]; {
	case n == nil:
		return 0
	case n.state.Type == fabric.TypeDir && ino.Snapshot() == 0:
		return n.state.Parent
	default:
		return n.parent
	}
}
