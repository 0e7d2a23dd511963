package fuse

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// gapEvery is how often a mount with NoOpen looks whether its portal has come to be audited.
const gapEvery = 2 * time.Second

// origin describes a caller for the access audit, or returns nil if the portal has none.
func (c *connection) origin(uid uint32) *fabric.Origin {
	if !c.portal.Policy().Audit {
		return nil
	}
	return &fabric.Origin{Protocol: "fuse", UID: uid}
}

// reportUnseenOpens states in the access audit that a mount with NoOpen hides who reads. It returns when ctx ends.
func (c *connection) reportUnseenOpens(ctx context.Context) {
	t := time.NewTicker(gapEvery)
	defer t.Stop()
	for {
		select {
		case <-t.C:
			fabric.RecordAccess(c.portal, fabric.Origin{Protocol: "fuse"},
				fabric.ActionGap, "/", "a mount with no-open does not report reads")
		case <-ctx.Done():
			return
		}
	}
}
