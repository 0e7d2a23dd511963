package namespace

import (
	"cmp"
	"math"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// Paths finds a path for each of a few inodes, except those without a name. It reads all entries once.
func Paths(v kv.View, inos map[fabric.Ino]bool) map[fabric.Ino]string {
	out := make(map[fabric.Ino]string, len(inos))
	dirs := map[fabric.Ino]string{fabric.RootIno: ""}
	if inos[fabric.RootIno] {
		out[fabric.RootIno] = "/"
	}
	from := []byte{keyDentry}
	for k, p := range v.Scan(from, after(from)) {
		dir, name, ino := fabric.Ino(number(k[1:])), string(k[9:]), fabric.Ino(number(p))
		if _, found := out[ino]; !found && inos[ino] {
			out[ino] = dirPath(v, dir, dirs) + "/" + name
		}
	}
	return out
}

func number(p []byte) (n uint64) {
	for _, b := range p[:8] {
		n = n<<8 | uint64(b)
	}
	return n
}

// dirPath returns a directory's path without a trailing '/', using dirs as a cache.
func dirPath(v kv.View, dir fabric.Ino, dirs map[fabric.Ino]string) string {
	var names []string
	at := dir
	for range fabric.MaxDepth {
		if _, ok := dirs[at]; ok {
			break
		}
		a, _ := GetAttr(v, at)
		names, at = append(names, cmp.Or(NameIn(v, a.Parent, at, math.MaxInt), "?")), a.Parent
	}
	path := dirs[at]
	for i := len(names) - 1; i >= 0; i-- {
		path += "/" + names[i]
	}
	dirs[dir] = path
	return path
}

// NameIn returns an inode's name in a directory, or "" if none of the first limit entries has it.
func NameIn(v kv.View, dir, ino fabric.Ino, limit int) string {
	for k, p := range v.Scan(inoKey(keyDentry, dir), after(inoKey(keyDentry, dir))) {
		if fabric.Ino(number(p)) == ino {
			return string(k[9:])
		}
		if limit--; limit == 0 {
			break
		}
	}
	return ""
}
