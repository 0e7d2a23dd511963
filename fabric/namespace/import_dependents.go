package namespace

import (
	"iter"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/storage"
)

// An object is retired when its key has moved on. Its record stays while snapshots, clones or renamed files refer to it,
// because the source may still have its bytes.

func retiredKey(id ImportID, object storage.ObjectID) []byte {
	return append(importKey(keyRetired, id), object[:]...)
}

// RetiredObjects lists the retired objects of all imports.
func RetiredObjects(v kv.View) iter.Seq[storage.ObjectID] {
	return func(yield func(storage.ObjectID) bool) {
		for k := range v.Scan([]byte{keyRetired}, []byte{keyRetired + 1}) {
			if !yield(storage.ObjectID(k[9:])) {
				return
			}
		}
	}
}

// ObjectOutdated reports whether an import has seen other content at an object's key, or none.
func ObjectOutdated(v kv.View, id storage.ObjectID) bool {
	o, known := GetObject(v, id)
	if !known {
		return true
	}
	was, _ := getListed(v, o.Import, o.Key)
	if was.object == id {
		return false
	}
	job, _ := GetImport(v, o.Import)
	current, _ := GetObject(v, was.object)
	old, now := strings.Split(o.ETag, "."), strings.Split(current.ETag, ".") // inode, size, mtime, ctime
	return !job.OfDirectory() || len(old) != 4 || len(now) != 4 || !slices.Equal(old[1:3], now[1:3])
}

// ReferencedObjects lists the inodes whose content is at a source, now or in a snapshot, with the objects.
func ReferencedObjects(v kv.View) iter.Seq2[fabric.Ino, storage.ObjectID] {
	return func(yield func(fabric.Ino, storage.ObjectID) bool) {
		for _, f := range versions(v, "") {
			if f.From.External() && !yield(f.Ino, f.From.Address().Object) {
				return
			}
		}
	}
}

// DependentPaths returns up to limit paths of files whose content is an object that match accepts. Live files come first,
// and then those of snapshots. Scheduled snapshots are left out: nobody has asked for them, and they go by themselves.
func DependentPaths(v kv.View, limit int, match func(storage.ObjectID) bool) (paths []string) {
	inos, objects := map[fabric.Ino]bool{}, map[storage.ObjectID]bool{}
	for ino, id := range ReferencedObjects(v) {
		if objects[id] || match(id) {
			inos[ino], objects[id] = true, true
		}
	}
	search := func(tree kv.View, root fabric.Ino, shownAs string) {
		found := map[fabric.Ino]bool{}
		for ino := range inos { // any order: it fills a set
			if n, ok := getNode(tree, ino); ok && n.Nlink > 0 && objects[n.Content.Root.Address().Object] {
				found[ino] = true
			}
		}
		if len(found) > 0 {
			paths = append(paths, pathsBelow(tree, root, shownAs, found, limit-len(paths))...)
		}
	}
	search(v, fabric.RootIno, "/")
	for _, s := range slices.Collect(Snapshots(v)) {
		if len(paths) < limit && !s.Auto {
			search(&snapshotView{v, s}, s.Root, path.Join("/", s.Path, fabric.SnapshotDir, s.Name))
		}
	}
	return paths
}

// OnlyScheduled returns a test of whether only scheduled snapshots have a file's version.
func OnlyScheduled(v kv.View) func(Migration) bool {
	manual := slices.DeleteFunc(slices.Collect(Snapshots(v)), func(s Snapshot) bool { return s.Auto })
	return func(f Migration) bool {
		return f.Kept != 0 && !slices.ContainsFunc(manual, func(s Snapshot) bool {
			n, ok := getNode(&snapshotView{v, s}, f.Ino)
			return ok && n.Content.Root == f.From
		})
	}
}

// pathsBelow returns up to limit paths that inodes have below a directory, sorted.
func pathsBelow(v kv.View, root fabric.Ino, shownAs string, inos map[fabric.Ino]bool, limit int) []string {
	dirs, paths := map[fabric.Ino]string{fabric.RootIno: ""}, map[string]bool{}
	top := dirPath(v, root, dirs) + "/"
	for k, p := range v.Scan([]byte{keyDentry}, []byte{keyDentry + 1}) {
		if len(paths) == limit {
			break
		}
		if len(p) == 16 && inos[fabric.Ino(number(p))] {
			dir, name := fabric.Ino(number(k[1:])), string(k[9:])
			if below, ok := strings.CutPrefix(dirPath(v, dir, dirs)+"/"+name, top); ok {
				paths[path.Join(shownAs, below)] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(paths))
}

// ForgetObjects drops retired objects that no inode refers to.
type ForgetObjects struct{ Objects []storage.ObjectID }

func (*ForgetObjects) opcode() Opcode { return opForgetObjects }

func (o *ForgetObjects) put(w *writer) {
	w.uint(uint64(len(o.Objects)))
	for _, id := range o.Objects {
		w.raw(id[:])
	}
}

func (o *ForgetObjects) get(r *reader) {
	for range r.count(16) {
		o.Objects = append(o.Objects, storage.ObjectID(r.raw(16)))
	}
}

func (m *machine) forgetObjects(op *ForgetObjects) OpResult {
	for _, id := range op.Objects {
		if o, _ := GetObject(m.v, id); has(m.v, retiredKey(o.Import, id)) {
			m.v.Delete(retiredKey(o.Import, id))
			if o.Root.IsZero() { // see forgetKey
				m.dropObject(id)
			}
		}
	}
	return OpResult{}
}

// EndImport forgets an import, and leaves its files.
type EndImport struct {
	ID   ImportID
	Step uint64
}

func (*EndImport) opcode() Opcode { return opEndImport }

func (o *EndImport) put(w *writer) {
	w.uint(uint64(o.ID))
	w.uint(o.Step)
}

func (o *EndImport) get(r *reader) { o.ID, o.Step = ImportID(r.uint()), r.uint() }

func (m *machine) endImport(o *EndImport) OpResult {
	if job, ok := GetImport(m.v, o.ID); !ok || job.Step != o.Step {
		return OpResult{Code: fabric.Precondition}
	}
	m.v.Delete(importKey(keyImport, o.ID))
	m.v.Delete(importKey(keyExcluded, o.ID))
	keys := importKey(keyListed, o.ID)
	m.v.DeleteRange(keys, after(keys))
	return OpResult{}
}
