package trees

import (
	"path"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// QuotaPath returns the present path of a quota's directory. The quota itself has the path that it was set at.
func QuotaPath(v kv.View, q namespace.Quota) string {
	present, former := "", q.Path
	for dir := q.Tree; dir != fabric.RootIno; former = path.Dir(former) {
		a, _ := namespace.GetAttr(v, dir)
		name, ok := nameIn(v, a.Parent, dir, path.Base(former))
		if !ok {
			return q.Path
		}
		present, dir = "/"+name+present, a.Parent
	}
	return path.Join("/", present)
}

// nameIn finds the name of a directory in its parent. It lists the parent only if the guess is wrong.
func nameIn(v kv.View, parent, dir fabric.Ino, guess string) (name string, ok bool) {
	if ino, _, _ := namespace.GetDentry(v, parent, guess); ino == dir {
		return guess, true
	}
	for from := ""; ; {
		page, eof := namespace.ListByName(v, parent, from, 1024)
		for _, e := range page {
			if e.Inode.Ino == dir {
				return e.Name, true
			}
		}
		if eof {
			return "", false
		}
		from = page[len(page)-1].Name + "\x00"
	}
}
