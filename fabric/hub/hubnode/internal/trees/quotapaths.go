package trees

import (
	"math"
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
		name := path.Base(former)
		if ino, _, _ := namespace.GetDentry(v, a.Parent, name); ino != dir { // only a rename makes it list the parent
			name = namespace.NameIn(v, a.Parent, dir, math.MaxInt)
		}
		if name == "" {
			return q.Path
		}
		present, dir = "/"+name+present, a.Parent
	}
	return path.Join("/", present)
}
