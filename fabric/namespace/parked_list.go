package namespace

import (
	"cmp"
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
	// Original is where it was meant to be, or "" if that is unknown. A directory that is gone appears as "#" and its number.
	Original string
}

// ListParked returns the oldest entries of the park directory. It may read all names of the namespace.
func ListParked(v kv.View, limit int) (all []Parked) {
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
	resolveReferences(v, all)
	return all
}

// resolveReferences replaces the original paths "#DIR/NAME" and "#FILE" with the present paths of those inodes. An inode that is
// parked itself stands for its own original path.
func resolveReferences(v kv.View, all []Parked) {
	paths := map[fabric.Ino]string{fabric.RootIno: ""}
	for _, p := range all {
		if strings.HasPrefix(p.Original, "/") {
			paths[p.Ino] = p.Original
		}
	}
	findFiles(v, all, paths)
	for i := range all {
		ino, name, ok := parseReference(all[i].Original)
		if ok && name == "" {
			all[i].Original = cmp.Or(paths[ino], all[i].Original)
		} else if ok {
			all[i].Original = pathOfPlace(v, place{ino, name}, paths)
		}
	}
}

// findFiles adds a path of each file that an entry refers to.
func findFiles(v kv.View, all []Parked, paths map[fabric.Ino]string) {
	missing := map[fabric.Ino]bool{}
	for _, p := range all {
		if ino, name, ok := parseReference(p.Original); ok && name == "" && paths[ino] == "" {
			missing[ino] = true
		}
	}
	for k, p := range v.Scan([]byte{keyDentry}, []byte{keyDentry + 1}) {
		if len(missing) == 0 {
			return
		}
		if len(p) == 16 && missing[fabric.Ino(number(p))] {
			ino := fabric.Ino(number(p))
			paths[ino] = pathOfPlace(v, place{fabric.Ino(number(k[1:])), string(k[9:])}, paths)
			delete(missing, ino)
		}
	}
}

func parseReference(path string) (_ fabric.Ino, name string, ok bool) {
	rest, ok := strings.CutPrefix(path, "#")
	digits, name, _ := strings.Cut(rest, "/")
	ino, err := strconv.ParseUint(digits, 10, 64)
	return fabric.Ino(ino), name, ok && err == nil
}
