package node

import (
	"context"
	"fmt"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
)

// Probe implements ops.Node. A node that does not serve the namespace has none of the points.
func (p *Process) Probe(_ context.Context, s admin.Sample) ([]admin.PointState, error) {
	states := make([]admin.PointState, len(s.Points))
	sp := p.spoke.Namespaces()[s.Namespace]
	if sp == nil {
		return states, nil
	}
	for i, point := range s.Points {
		root, ok := storage.DecodeRef(point.Root)
		if !ok && len(point.Root) > 0 || point.Offset < 0 || point.Offset >= point.Size {
			return nil, &fabric.Error{Op: fmt.Sprint("point ", i), Code: fabric.Invalid}
		}
		if cached, pinned := sp.Probe(point.Ino, namespace.Content{Size: point.Size, Root: root}, point.Offset); pinned {
			states[i] = admin.PointPinned
		} else if cached {
			states[i] = admin.PointCached
		}
	}
	return states, nil
}
