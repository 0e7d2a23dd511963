package hubnode

import (
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// heldIn lists the held files of a namespace, sorted by path. If there are any, finding their paths scans all directory
// entries.
func heldIn(v kv.View) (all []admin.Held) {
	inos := map[fabric.Ino]bool{}
	for d := range namespace.DirtyMarks(v) {
		if !d.Held {
			continue
		}
		h := admin.Held{Ino: d.Ino, Node: d.Node, Since: time.Unix(0, int64(d.Since))}
		if d.Hold > 0 {
			h.Until = h.Since.Add(d.Hold)
		}
		all = append(all, h)
		inos[d.Ino] = true
	}
	if len(all) == 0 {
		return nil
	}
	paths := namespace.Paths(v, inos)
	for i := range all {
		all[i].Path = paths[all[i].Ino]
	}
	slices.SortFunc(all, func(a, b admin.Held) int { return strings.Compare(a.Path, b.Path) })
	return all
}

func countHeld(v kv.View) (n int) {
	for d := range namespace.DirtyMarks(v) {
		if d.Held {
			n++
		}
	}
	return n
}
