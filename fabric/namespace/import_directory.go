package namespace

import (
	"cmp"
	"encoding/binary"
	"iter"
	"path"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/storage"
)

// The keys of an imported directory are the paths below it. Those of directories end in '/', and its own is empty.

// OfDirectory reports whether the source is a directory of the hub's machines. Bucket is then its absolute path.
func (s *ImportSpec) OfDirectory() bool { return strings.HasPrefix(s.Bucket, "/") }

// foldersOf yields the keys of the directories from the top down to a key, and the key itself if it is a directory's.
func foldersOf(key string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for end := range len(key) + 1 {
			if (end == 0 || key[end-1] == '/') && !yield(key[:end]) {
				return
			}
		}
	}
}

// ImportedFolders returns the records of the source's directories on the way to the keys of changes. It leaves out those
// that were removed through spokefs.
func ImportedFolders(v kv.View, spec *ImportSpec, changes []ObjectChange) (folders []Object) {
	id, seen := spec.ID(), map[string]bool{}
	for _, c := range changes {
		for key := range foldersOf(c.Key) {
			if seen[key] {
				continue
			}
			seen[key] = true
			was, _ := getListed(v, id, key)
			_, exists := GetAttr(v, was.ino)
			if key == "" && was.ino == 0 { // the top is older than the import
				job, _ := GetImport(v, id)
				_, _, missing := descend(v, cmp.Or(job.MovedTo, spec.Path))
				exists = missing == ""
			}
			if o, ok := GetObject(v, was.object); ok && exists {
				folders = append(folders, o)
			}
		}
	}
	return folders
}

// SourceXattr reports whether an extended attribute is one that a source decides. The others confer privileges, or hold
// the settings of front ends.
func SourceXattr(name string) bool {
	return strings.HasPrefix(name, "user.") && !strings.HasPrefix(name, "user.spokefs.")
}

// describe gives an inode the attributes of an entry. The caller has read its extended attributes, and stores it.
func (p *importing) describe(n *node, e *SourceEntry) {
	applyMetadata(n, &e.Attr)
	if len(n.Xattrs)+len(e.Xattrs) == 0 {
		return
	}
	own := slices.DeleteFunc(n.Xattrs, func(x Xattr) bool { return SourceXattr(x.Name) })
	n.Xattrs = slices.Concat(own, e.Xattrs)
	slices.SortFunc(n.Xattrs, func(a, b Xattr) int { return byName(a, b.Name) })
	if checkXattrs(n.Xattrs) != fabric.OK {
		n.Xattrs = own
	}
	p.storeXattrs(n)
}

// newFolderMode returns the mode of a directory that is about to be created. One of a source directory is private until
// it has its own attributes. If a run has passed its key, the next one must take it for new.
func (p *importing) newFolderMode(folder string) uint16 {
	key, inside := strings.CutPrefix(folder, p.job.Dir())
	if !inside || !p.job.OfDirectory() {
		return 0o755
	}
	if was, known := getListed(p.v, p.op.ID, key); known {
		p.forgetKey(key, was)
	}
	return 0o700
}

// entryGone handles a key that the source no longer has. A directory's key comes before those below it. So it gets a record
// without an object, and the directory goes with its last entry.
func (p *importing) entryGone(key string, was listed) {
	if !strings.HasSuffix(key, "/") {
		p.gone(key)
	} else if p.forgetKey(key, was); !p.job.Migrate {
		p.v.Set(listedKey(p.op.ID, key), binary.BigEndian.AppendUint64(make([]byte, len(was.object)), uint64(was.ino)))
	}
	for folder, _ := path.Split(key); folder != "" && p.removeIfGone(folder); {
		folder, _ = path.Split(strings.TrimSuffix(folder, "/"))
	}
}

// removeIfGone removes a directory that is gone from the source, unless it has entries or a quota, or has been moved.
func (p *importing) removeIfGone(key string) bool {
	was, known := getListed(p.v, p.op.ID, key)
	if !known || was.object != (storage.ObjectID{}) || !p.empty(was.ino) {
		return false
	}
	p.forgetKey(key, was)
	above, name := path.Split(strings.TrimSuffix(p.job.Dir()+key, "/"))
	in, _, missing := descend(p.v, above)
	dir, _ := getNode(p.v, in)
	n, cookie, ok := p.child(dir, name)
	if missing != "" || !ok || n.Ino != was.ino || n.Tree == n.Ino {
		return false
	}
	p.unbind(dir, name, cookie)
	dir.Nlink--
	p.entriesChanged(dir)
	p.unlink(n, nil, &OpResult{})
	delete(p.dirs, p.job.Dir()+key)
	return true
}

// entriesChanged stores a directory whose entries have changed. One of a source directory keeps the time that it has there.
func (p *importing) entriesChanged(dir *node) {
	if !p.job.OfDirectory() {
		p.changed(dir, &fabric.Change{})
		return
	}
	p.touch(dir)
	p.put(dir)
}
