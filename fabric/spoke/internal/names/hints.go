package names

import (
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/prefetch"
)

// The table remembers where each inode was last found. That needs no right, and is only a hint, for the prefetch models, reports
// and the access audit: a file may have other names, or none by now.

// NoteName remembers where a known inode was found.
func (t *Table) NoteName(ino, dir fabric.Ino, name string) {
	n := t.inodes[ino]
	if n == nil {
		return
	}
	n.namedAt = n.state.Iver
	if n.parent != dir || n.name != name {
		n.parent = dir
		n.name = strings.Clone(name)
		n.kind = prefetch.KindOf(name)
	}
}

// noteNewName keeps the paths of the audit current after an op that has given ino a name.
func (t *Table) noteNewName(op namespace.Op, ino fabric.Ino) {
	switch op := op.(type) {
	case *namespace.Make:
		t.NoteName(ino, op.Dir, op.Name)
	case *namespace.CopyFile:
		t.NoteName(ino, op.Dir, op.Name)
	case *namespace.Replace:
		t.NoteName(ino, op.Dir, op.Name)
	case *namespace.Rename:
		if op.Mode == fabric.RenameExchange {
			t.NoteName(t.dirs[op.To].At(op.Name).Ino, op.From, op.Old)
		}
		t.NoteName(ino, op.To, op.Name)
	}
}

// LastName returns the name by which the inode was last found, or the zero value.
func (n *Inode) LastName() Name { return Name{n.parent, n.name} }

// LastDir returns the directory in which an inode was last found, or 0.
func (t *Table) LastDir(ino fabric.Ino) fabric.Ino {
	n := t.inodes[ino]
	switch {
	case n == nil:
		return 0
	case n.IsDir() && ino.Snapshot() == 0:
		return n.state.Parent
	}
	return n.parent
}

// LastPlace returns the directory in which an inode was last found, and the cookie of its entry, as far as they are cached.
func (t *Table) LastPlace(ino fabric.Ino) (dir fabric.Ino, cookie fabric.Cookie) {
	if n := t.inodes[ino]; n != nil && t.dirs[n.parent] != nil {
		return n.parent, t.dirs[n.parent].At(n.name).Cookie
	}
	return t.LastDir(ino), 0
}

// WasLastBelow reports whether an inode was last found below the directory with a name. top is that directory, or 0 if only its
// name is known.
func (t *Table) WasLastBelow(ino fabric.Ino, at Name, top fabric.Ino) bool {
	for range fabric.MaxDepth {
		ino = t.LastDir(ino)
		n := t.inodes[ino]
		if n == nil || ino == fabric.RootIno {
			break
		}
		hasName := at == Name{t.LastDir(ino), n.name}
		if ino == top || top == 0 && hasName {
			return true
		}
	}
	return false
}

// Describe fills in the place of an access's file.
func (t *Table) Describe(n *Inode, a *prefetch.Access) {
	a.Parent = n.parent
	a.Kind = n.kind
	a.Executable = n.state.Mode&0o111 != 0
	for i, dir := 0, n.parent; i < len(a.Above) && dir != fabric.RootIno; i++ {
		d := t.inodes[dir]
		if d == nil {
			return
		}
		dir = d.state.Parent
		a.Above[i] = dir
	}
}

// CommonDir returns the lowest directory above a sample of the files, or 0 if the table does not show one.
func (t *Table) CommonDir(files []prefetch.PlanFile) fabric.Ino {
	const sample = 256
	if len(files) == 0 {
		return 0
	}
	common := t.ancestry(files[0].Parent)
	for i := len(files) - 1; i > 0; i -= 1 + len(files)/sample {
		above := t.ancestry(files[i].Parent)
		for len(common) > 0 && !slices.Contains(above, common[0]) {
			common = common[1:]
		}
	}
	if len(common) == 0 {
		return 0
	}
	return common[0]
}

// ancestry returns a directory and the nearest ones above it, as far as they are cached.
func (t *Table) ancestry(dir fabric.Ino) (dirs []fabric.Ino) {
	const maxDepth = 32 // bounds the time under the caller's lock
	for ; dir != 0 && len(dirs) < maxDepth && !slices.Contains(dirs, dir); dir = t.LastDir(dir) {
		dirs = append(dirs, dir)
	}
	return dirs
}

// NoteCatalogued leaves the hints about an inode of a snapshot's catalogue, whose tree begins at root. byName says that a caller
// has used this name of the file. It returns the nearest directory above the inode that has no hints, or 0.
func (t *Table) NoteCatalogued(state *namespace.Inode, root fabric.Ino, at Name, byName bool) (unknown fabric.Ino) {
	n := t.Ensure(state.Ino)
	if !n.IsValid() {
		n.state = namespace.Inode{Attr: state.Attr, Content: state.Content, Partial: true} // xattrs would keep their page alive
		t.recount(n)
	}
	if n.name == "" || byName {
		t.NoteName(n.Ino, at.Dir, at.Name)
	}
	dir := at.Dir
	for depth := 0; n.Ino != root && dir != root && depth < fabric.MaxDepth; depth++ {
		above := t.inodes[dir]
		if above == nil || above.name == "" {
			return dir
		}
		t.Touch(above)
		dir = above.parent
		if dir.Snapshot() != root.Snapshot() {
			break
		}
	}
	return 0
}
