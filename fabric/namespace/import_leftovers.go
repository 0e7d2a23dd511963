package namespace

import (
	"math"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/storage"
)

// ImportLeftovers returns the keys that the source has deleted, but whose files the namespace still has as they were
// imported. A migrating import keeps those. A directory that holds nothing else stands for all that is below it.
func ImportLeftovers(v kv.View, i *Import) []string {
	top, _, missing := descend(v, i.Dir())
	if missing != "" {
		return nil
	}
	s := leftoverSearch{v: v, job: i, id: i.ID(), imports: slices.Collect(Imports(v)), roots: map[string][]storage.Ref{}}
	s.began = math.MaxInt64
	for _, f := range sampleImported(v, s.id) {
		s.began = min(s.began, f.Btime)
	}
	for k := range v.Scan([]byte{keyObject}, []byte{keyObject + 1}) {
		o, _ := GetObject(v, storage.ObjectID(k[1:]))
		if o.Import == s.id && !o.Root.IsZero() && !has(v, listedKey(s.id, o.Key)) {
			s.roots[o.Key] = append(s.roots[o.Key], o.Root)
		}
	}
	keys, _ := s.below(top, "")
	return keys
}

type leftoverSearch struct {
	v       kv.View
	job     *Import
	id      ImportID
	imports []Import
	roots   map[string][]storage.Ref // the migrated versions of each key that the source no longer has
	began   fabric.Time              // when the import made its first inodes
}

// below returns the leftovers in the directory of a key, and reports whether the directory has nothing else.
func (s *leftoverSearch) below(dir fabric.Ino, folder string) (keys []string, only bool) {
	only = true
	from := inoKey(keyDentry, dir)
	for k, p := range s.v.Scan(from, after(from)) {
		n, ok := getNode(s.v, fabric.Ino(number(p)))
		if !ok {
			continue
		}
		found, whole := s.at(n, folder+string(k[len(from):]))
		keys = append(keys, found...)
		only = only && whole
	}
	return keys, only
}

// at returns the leftovers at or below one entry, and reports whether the entry itself is one.
func (s *leftoverSearch) at(n *node, key string) (keys []string, whole bool) {
	switch {
	case n.Type == fabric.TypeDir:
		key += "/"
		keys, whole = s.below(n.Ino, key)
		whole = whole && (len(keys) > 0 || s.untouchedSinceImport(n))
	case n.Type == fabric.TypeFile && n.Size > 0:
		whole = slices.Contains(s.roots[key], n.Content.Root)
	default:
		whole = s.untouchedSinceImport(n)
	}
	if whole && !s.atSomeSource(key) {
		return []string{key}, true
	}
	return keys, false
}

// oneCommand bounds how far one command moves an inode's ctime, which grows by a nanosecond with each step.
const oneCommand = 100

// untouchedSinceImport recognises an empty file, a link or an empty directory that the import has made. These have no record
// once their key is gone. But only an import gives an inode an older mtime in the very command that creates it.
func (s *leftoverSearch) untouchedSinceImport(n *node) bool {
	return n.Btime >= s.began && n.Mtime < n.Btime && n.Ctime-n.Btime < oneCommand
}

// atSomeSource reports whether this import or another one has last seen an object at the path of a key, or below it.
func (s *leftoverSearch) atSomeSource(key string) bool {
	return slices.ContainsFunc(s.imports, func(other Import) bool {
		theirs, inside := strings.CutPrefix(s.job.Dir()+key, other.Dir())
		if !inside {
			return false
		}
		from := listedKey(other.ID(), theirs)
		if !isFolderKey(theirs) {
			return has(s.v, from) || has(s.v, listedKey(other.ID(), theirs+LinkSuffix))
		}
		for range s.v.Scan(from, after(from)) {
			return true
		}
		return false
	})
}
