package names

import (
	"cmp"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/spokefs/spokefs/fabric"
)

// Paths come from cached names alone. A part that is not cached is written as "#" and its inode number.

// maxNotedPath is about how many bytes of a path LastPath keeps, counted from its end.
const maxNotedPath = 4096

// LastPath returns the path by which the node last knew an inode, or "".
func (t *Table) LastPath(ino fabric.Ino) string {
	names := make([]string, 0, 16)
	start := ""
	for size := 0; ino != fabric.RootIno; {
		n := t.inodes[ino]
		if n == nil || n.name == "" || size > maxNotedPath {
			start = unknownPart(ino)
			break
		}
		names = append(names, n.name)
		size += len(n.name) + 1
		ino = n.parent
	}
	if len(names) == 0 {
		return ""
	}
	return joinReversed(start, names)
}

func unknownPart(ino fabric.Ino) string { return "#" + strconv.FormatUint(uint64(ino), 10) }

// joinReversed appends names to a path, from the last to the first.
func joinReversed(start string, names []string) string {
	size := len(start)
	for _, name := range names {
		size += len(name) + 1
	}
	var b strings.Builder
	b.Grow(size)
	b.WriteString(start)
	for _, name := range slices.Backward(names) {
		b.WriteByte('/')
		b.WriteString(name)
	}
	return cmp.Or(b.String(), "/")
}

// CheckedPath returns the path by which the node last found an inode, as far as its names still hold, followed by name unless that
// is empty. It returns "" for a file that is still waiting for its first name. If root is not 0, it is known to have rootPath.
func (t *Table) CheckedPath(ino fabric.Ino, name string, root fabric.Ino, rootPath string) string {
	names := make([]string, 0, 16)
	if name != "" {
		names = append(names, name)
	}
	for ino != fabric.RootIno {
		if root != 0 && ino == root {
			return path.Clean(joinReversed(rootPath, names))
		}
		n := t.inodes[ino]
		if n != nil && n.Pin == PinnedTmpfile {
			return ""
		}
		if n == nil || !t.nameHolds(n) || len(names) > fabric.MaxDepth {
			return joinReversed(unknownPart(ino), names)
		}
		t.Touch(n) // NFS clients use handles without looking their directories up again
		names = append(names, n.name)
		ino = n.parent
	}
	return joinReversed("", names)
}

// nameHolds reports whether an inode still has the name by which it was found: it has not changed since, as a
// rename would make it, or its directory says so. An unlinked file keeps its last name.
func (t *Table) nameHolds(n *Inode) bool {
	if n.name == "" {
		return false
	}
	unchanged := n.IsValid() && (n.state.Iver == n.namedAt || n.state.Nlink == 0)
	if unchanged || n.Ino.Snapshot() != 0 {
		return true
	}
	b, ok := t.Name(n.parent, n.name)
	return ok && b.Ino == n.Ino
}

// LastPaths returns the paths of a few inodes. Unlike FindLastPath, it keeps no names but theirs. It reads each
// directory once, unless that has more than maxEntries.
func (t *Table) LastPaths(inos []fabric.Ino, maxEntries int) []string {
	const maxDepth = 256
	chains := make([][]fabric.Ino, len(inos))
	names := map[fabric.Ino]string{}
	dirs := map[fabric.Ino]bool{}
	for i, ino := range inos {
		for ; ino != fabric.RootIno && ino != 0 && len(chains[i]) < maxDepth; ino = t.LastDir(ino) {
			chains[i] = append(chains[i], ino)
			names[ino] = unknownPart(ino)
			dirs[t.LastDir(ino)] = true
			if n := t.inodes[ino]; n != nil && n.name != "" && ino.Snapshot() != 0 { // a catalogue's entries are not cached
				names[ino] = n.name
			}
		}
	}
	for dir := range dirs {
		if d := t.dirs[dir]; d != nil && len(d.entries) <= maxEntries {
			for name, e := range d.entries {
				if names[e.ino] != "" && t.LastDir(e.ino) == dir {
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

// NameMemo remembers the names in the directories that FindLastPath has read. The zero value is empty.
type NameMemo struct{ names map[fabric.Ino]string }

// FindLastPath returns a path of one of many inodes.
func (t *Table) FindLastPath(ino fabric.Ino, memo *NameMemo) string {
	const maxDepth = 256
	if memo.names == nil || len(memo.names) > t.cfg.Entries {
		memo.names = map[fabric.Ino]string{}
	}
	found := ""
	for depth := 0; ino != fabric.RootIno && ino != 0 && depth < maxDepth; depth++ {
		parent := t.LastDir(ino)
		if memo.names[ino] == "" {
			memo.names[ino] = unknownPart(ino)
			if n := t.inodes[ino]; n != nil && n.name != "" { // in case the directory's entries have been dropped
				memo.names[ino] = n.name
			}
			if d := t.dirs[parent]; d != nil {
				for name, e := range d.entries {
					memo.names[e.ino] = name
				}
			}
		}
		found = path.Join(memo.names[ino], found)
		ino = parent
	}
	return "/" + found
}
