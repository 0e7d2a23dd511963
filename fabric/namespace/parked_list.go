package namespace

import (
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/internal/parkname"
	"github.com/spokefs/spokefs/fabric/kv"
)

// Parked is an entry of the park directory.
type Parked struct {
	Inode
	Path string // where it is now
	// Original is where it was meant to be, or "" if that is unknown. A directory or a file whose path was not found appears
	// as "#" and its number.
	Original string
}

// maxNamesSearched is how many names ListParked reads to find paths.
const maxNamesSearched = 10_000_000

// ListParked returns the oldest entries of the park directory.
func ListParked(v kv.View, limit int) []Parked { return listParked(v, limit, maxNamesSearched) }

func listParked(v kv.View, limit, searched int) (all []Parked) {
	dir, dirName := ParkDir(v)
	if dir == 0 {
		return nil
	}
	entries, _ := ListByCookie(v, dir, 0, limit)
	for _, e := range entries {
		p := Parked{Path: "/" + dirName + "/" + e.Name}
		p.Inode, _ = GetInode(v, e.Inode.Ino)
		for _, x := range p.Xattrs {
			if x.Name == parkname.PathXattr {
				p.Original = string(x.Value)
			}
		}
		all = append(all, p)
	}
	resolveReferences(&limitedView{View: v, left: searched}, all)
	return all
}

// limitedView ends all scans once they have yielded so many records together.
type limitedView struct {
	kv.View
	left     int
	cutShort bool
}

// Scan implements kv.View.
func (l *limitedView) Scan(from, to []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func([]byte, []byte) bool) {
		for key, value := range l.View.Scan(from, to) {
			if l.left == 0 {
				l.cutShort = true
				return
			}
			l.left--
			if !yield(key, value) {
				return
			}
		}
	}
}

// resolveReferences replaces the original paths "#DIR/NAME" and "#FILE" with the paths of those inodes. An inode that is
// parked itself stands for its own original path.
func resolveReferences(v *limitedView, all []Parked) {
	parked := map[fabric.Ino]string{fabric.RootIno: ""}
	for _, p := range all {
		if strings.HasPrefix(p.Original, "/") {
			parked[p.Ino] = p.Original
		}
	}
	paths := maps.Clone(parked) // it may get wrong ones once the search is cut short
	snapshots := SnapshotsByAge(v.View)
	files := map[fabric.Ino][]*Parked{}
	for i := range all {
		p := &all[i]
		ino, name, ok := parseReference(p.Original)
		own, isParked := parked[ino]
		switch {
		case !ok:
		case isParked:
			p.Original = strings.TrimSuffix(own+"/"+name, "/")
		case name != "":
			nameRemovedDir(v, snapshots, ino, paths)
			if path := pathOfPlace(v, place{ino, name}, paths); !v.cutShort {
				p.Original = path
			}
		default:
			files[ino] = append(files[ino], p)
		}
	}
	findFiles(v, files, paths) // last, because it may use up the limit
}

// nameRemovedDir adds to paths the path that a removed directory has in the newest snapshot with it.
func nameRemovedDir(v kv.View, snapshots []Snapshot, dir fabric.Ino, paths map[fabric.Ino]string) {
	isNamed := func(v kv.View) bool {
		a, ok := GetAttr(v, dir)
		return ok && a.Type == fabric.TypeDir && a.Nlink > 0
	}
	if _, known := paths[dir]; known || isNamed(v) {
		return
	}
	for _, s := range slices.Backward(snapshots) {
		if past := (&snapshotView{v, s}); isNamed(past) {
			paths[dir] = dirPath(past, dir, map[fabric.Ino]string{fabric.RootIno: ""})
			return
		}
	}
}

// findFiles gives entries the paths of the files that they refer to, or "" if such a file has no name.
func findFiles(v *limitedView, missing map[fabric.Ino][]*Parked, dirs map[fabric.Ino]string) {
	found := func(ino fabric.Ino, path string) {
		for _, p := range missing[ino] {
			p.Original = path
		}
		delete(missing, ino)
	}
	for ino := range missing { // order does not matter: each is decided alone
		if a, ok := GetAttr(v, ino); !ok || a.Nlink == 0 {
			found(ino, "")
		}
	}
	for k, p := range v.Scan([]byte{keyDentry}, []byte{keyDentry + 1}) {
		if len(missing) == 0 {
			return
		}
		if len(p) != 16 || missing[fabric.Ino(number(p))] == nil {
			continue
		}
		ino := fabric.Ino(number(p))
		if path := pathOfPlace(v, place{fabric.Ino(number(k[1:])), string(k[9:])}, dirs); !v.cutShort {
			found(ino, path)
		}
	}
}

func parseReference(path string) (_ fabric.Ino, name string, ok bool) {
	rest, ok := strings.CutPrefix(path, "#")
	digits, name, _ := strings.Cut(rest, "/")
	ino, err := strconv.ParseUint(digits, 10, 64)
	return fabric.Ino(ino), name, ok && err == nil
}
