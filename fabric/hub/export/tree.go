package export

import (
	"fmt"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// Tree is the directory that is exported.
type Tree struct {
	Root fabric.Ino
	// Snapshot contains Root. It is zero if nothing changes the state, as in a backup.
	Snapshot namespace.Snapshot
	View     func() (v kv.View, done func())
}

// FindSnapshot returns the snapshot with a name.
func FindSnapshot(v kv.View, name string) (namespace.Snapshot, bool) {
	for s := range namespace.Snapshots(v) {
		if s.Name == name {
			return s, true
		}
	}
	return namespace.Snapshot{}, false
}

// FindTree returns the directory that had a clean, absolute path when a snapshot was taken, or has it now if snapshot is "".
func FindTree(view func() (kv.View, func()), snapshot, path string) (Tree, error) {
	v, done := view()
	defer done()
	v = namespace.WithPast(v)
	t := Tree{Root: fabric.RootIno, View: view}
	below, ok := path, true
	if snapshot != "" {
		if t.Snapshot, ok = FindSnapshot(v, snapshot); !ok {
			return t, &fabric.Error{Op: "snapshot " + snapshot, Code: fabric.NotExist}
		}
		if below, ok = strings.CutPrefix(path+"/", strings.TrimSuffix(t.Snapshot.Path, "/")+"/"); !ok {
			return t, fmt.Errorf("snapshot %s has only %s", snapshot, t.Snapshot.Path)
		}
		t.Root = t.Snapshot.Root.In(t.Snapshot.Number)
	}
	for _, name := range fsutil.Split(below) {
		if t.Root, _, ok = namespace.GetDentry(v, t.Root, name); !ok {
			return t, &fabric.Error{Op: path, Code: fabric.NotExist}
		}
	}
	if a, _ := namespace.GetAttr(v, t.Root); a.Type != fabric.TypeDir {
		return t, &fabric.Error{Op: path, Code: fabric.NotDir}
	}
	return t, nil
}

// pageSize is how many entries or records are read at once.
const pageSize = 1024

// read calls f with a view that has the tree. A removed snapshot would otherwise look empty, and empty the target.
func (t *Tree) read(f func(v kv.View) error) error {
	v, done := t.View()
	defer done()
	v = namespace.WithPast(v)
	if _, ok := namespace.GetAttr(v, t.Root); !ok {
		return fmt.Errorf("snapshot %s was removed during the export", t.Snapshot.Name)
	}
	return f(v)
}

func (t *Tree) inode(ino fabric.Ino) (n namespace.Inode, err error) {
	err = t.read(func(v kv.View) error {
		var ok bool
		if n, ok = namespace.GetInode(v, ino); !ok {
			return &fabric.Error{Op: "read", Ino: ino, Code: fabric.Corrupt}
		}
		return nil
	})
	return n, err
}

// above returns the permissions of the directories above one, as limits on it.
func (t *Tree) above(dir *fabric.Attr) (limits []fabric.Permissions, err error) {
	err = t.read(func(v kv.View) error {
		for a, ok := *dir, true; ok && a.Ino.Live() != fabric.RootIno && len(limits) < fabric.MaxDepth; {
			a, ok = namespace.GetAttr(v, a.Parent)
			limits = append(limits, a.Permissions().Entering())
		}
		return nil
	})
	return limits, err
}

// page returns entries of a directory from a name on, with their attributes.
func (t *Tree) page(dir fabric.Ino, from string) (page []namespace.Dirent, last bool, err error) {
	err = t.read(func(v kv.View) error {
		page, last = namespace.ListByName(v, dir, from, pageSize)
		for i := range page {
			var ok bool
			if page[i].Inode.Attr, ok = namespace.GetAttr(v, page[i].Inode.Ino); !ok {
				return &fabric.Error{Op: "read entry " + page[i].Name, Ino: dir, Code: fabric.Corrupt}
			}
		}
		return nil
	})
	return page, last, err
}

func (t *Tree) has(dir fabric.Ino, name string) (ok bool, err error) {
	err = t.read(func(v kv.View) error {
		_, _, ok = namespace.GetDentry(v, dir, name)
		return nil
	})
	return ok, err
}
