package hubnode

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/fsutil"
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
		all, inos[d.Ino] = append(all, h), true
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

// treeAdmin administers what a namespace's own group stores: snapshots, quotas, imports and held files. Any node answers
// questions, but a change returns Unavailable unless this node leads the namespace.
type treeAdmin struct {
	adminBase
	find     namespaceFinder
	allotter *allotter
	sources  *importSources
}

// AcceptLoss implements ops.Node.
func (a treeAdmin) AcceptLoss(ctx context.Context, l admin.Loss) (released []admin.Held, err error) {
	s, err := a.find.leading(ctx, "revoke", l.Namespace)
	if err != nil {
		return nil, err
	}
	v, done := s.group.state.View()
	all := heldIn(v)
	done()
	var inos []fabric.Ino
	top := fsutil.Split(l.Path)
	for _, h := range all {
		if path := fsutil.Split(h.Path); len(path) >= len(top) && slices.Equal(path[:len(top)], top) {
			released, inos = append(released, h), append(inos, h.Ino)
		}
	}
	if len(inos) == 0 {
		return nil, &fabric.Error{Op: "held file at or below " + l.Path, Code: fabric.NotExist}
	}
	return released, s.engine.AcceptLoss(ctx, inos)
}
