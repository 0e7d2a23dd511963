package node

import (
	"context"

	"github.com/spokefs/spokefs/fabric/admin"
)

// serveFabric answers the admin calls that hub nodes make to this node.
func (p *Process) serveFabric() {
	handler := admin.Handler(p)
	p.frontEnds.run("admin calls from the hub", func(ctx context.Context) error {
		if p.hub != nil {
			return p.hub.ServePeers(ctx, handler)
		}
		return p.remote.ServeHub(ctx, handler)
	})
}
