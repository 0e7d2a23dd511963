package namespace

import (
	"path"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/storage"
)

// keyState is what the rules need to know of a key from the records: its last import, and what has its path now.
type keyState struct {
	was   listed
	last  sourceState
	local localState
	node  *node // nil if local is localAbsent
	dir   fabric.Ino
	name  string
}

func isFolderKey(key string) bool { return key == "" || strings.HasSuffix(key, "/") }

// sampleMark separates the ETag of a directory's file from the digest of some of its bytes.
const sampleMark = "#"

// stateOf converts a change and its entry.
func (i *Import) stateOf(c *ObjectChange, e *SourceEntry) sourceState {
	s := sourceState{
		exists: !c.Gone, kind: fabric.TypeFile, size: c.Size, etag: c.ETag, modified: c.Mtime, exactETag: !i.OfDirectory(), SourceEntry: *e,
	}
	switch {
	case isFolderKey(c.Key):
		s.kind = fabric.TypeDir
	case e.Link != "":
		s.kind = fabric.TypeSymlink
	case e.Attr.Set&fabric.SetMtime == 0:
		s.Attr.Set |= fabric.SetMtime
		s.Attr.Mtime = c.Mtime
	}
	return s
}

// lastImport reads a key's records. Attributes are unset if the key was imported without a MergePage.
func lastImport(v kv.View, i *Import, id ImportID, key string) (was listed, last sourceState, o Object) {
	was, _ = getListed(v, id, key)
	if was.object == (storage.ObjectID{}) {
		return was, last, o
	}
	o, hasObject := GetObject(v, was.object)
	last = sourceState{exists: true, kind: fabric.TypeFile, size: o.Size, etag: o.ETag}
	if i.OfDirectory() {
		last.etag, _, _ = strings.Cut(o.ETag, sampleMark)
	}
	p, _ := v.Get(listedKey(id, key))
	if p = p[len(was.object)+8:]; i.Metadata {
		last.modified = fabric.Time(number(p))
		p = p[8:]
	}
	if len(p) > 0 {
		var err error
		if last.SourceEntry, err = decode(p, "imported key's record", (*reader).sourceEntry); err != nil {
			damaged(listedKey(id, key))
		}
	}
	if isFolderKey(key) {
		last.kind = fabric.TypeDir
	} else if !hasObject {
		last.kind = fabric.TypeSymlink
	}
	return was, last, o
}

// pathOf returns the directory and the name of a key.
func (i *Import) pathOf(key string, kind fabric.Type) (folder, name string) {
	if kind == fabric.TypeSymlink && !i.OfDirectory() {
		key = strings.TrimSuffix(key, LinkSuffix)
	}
	return path.Split(i.Dir() + key)
}

// readKey reads the state of a nameable key.
func readKey(v kv.View, i *Import, id ImportID, key string) (k keyState) {
	var o Object
	k.was, k.last, o = lastImport(v, i, id, key)
	folder, name := i.pathOf(key, k.last.kind)
	dir, _, missing := descend(v, folder)
	k.dir, k.name = dir, name
	ino, found := dir, missing == ""
	if found && name != "" {
		ino, _, found = GetDentry(v, dir, name)
	}
	if found {
		k.node, found = getNode(v, ino)
	}
	if !found {
		if k.last.exists {
			if top, _, missing := descend(v, i.Dir()); missing != "" || k.was.ino < top { // without its top, an import starts over
				k.last = sourceState{}
			}
		}
		return k
	}
	k.local = localOwn
	switch n := k.node; {
	case n.Content.Root.External():
		if from, ok := GetObject(v, n.Content.Root.Address().Object); ok && from.Import == id && from.Key == key {
			if k.local = localReference; from.Size != o.Size {
				k.local = localRestored
			}
		}
	case !k.holdsLastImport(&o):
	case i.Migrate || !n.Content.Root.IsZero():
		k.local = localStored
	default:
		k.local = localReference
	}
	return k
}

// holdsLastImport reports whether an inode that needs nothing of the source is what the key's object became, or a copy of it.
func (k *keyState) holdsLastImport(o *Object) bool {
	switch n := k.node; {
	case !k.last.exists || n.Type != k.last.kind:
		return false
	case n.Type == fabric.TypeDir:
		return true
	case n.Type == fabric.TypeSymlink:
		return n.Ino == k.was.ino || n.Target == k.last.Link
	case n.Size == 0:
		return o.Size == 0 && (n.Ino == k.was.ino || n.Mtime == k.last.Attr.Mtime)
	}
	return !o.Root.IsZero() && k.node.Content.Root == o.Root
}

// imported reports whether the inode at the path came from the key, even if it was written since.
func (k *keyState) imported() bool {
	return k.node != nil && (k.local != localOwn || k.node.Ino == k.was.ino)
}
