package hubnode

import (
	"context"
	"errors"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/fabric/wire"
)

// DiskKey implements wire.Disks. The decision goes through the log, so that a lagging hub node cannot miss a revocation.
func (g rpcHandler) DiskKey(ctx context.Context, p identity.Peer, r wire.DiskKeyRequest) ([]byte, error) {
	if len(r.Salt) != 32 {
		return nil, &fabric.Error{Op: "disk key", Code: fabric.Invalid, Err: errors.New("the salt must have 32 bytes")}
	}
	if !g.h.system.Admitted(p.Spoke) { // before the cluster version is raised for it
		if err := g.h.system.Sync(ctx); err != nil {
			return nil, g.redirect(g.h.system.Group, err)
		} else if !g.h.system.Admitted(p.Spoke) {
			return nil, &fabric.Error{Op: "spoke " + p.Spoke, Code: fabric.Denied, Err: errors.New("it is revoked or unknown")}
		}
	}
	issue := &system.KeyIssue{NodeName: nodeName(p), Decrypting: r.Decrypting}
	if err := g.h.residency.Record(ctx, "hand out a disk key", system.ResidencyChange{IssueKey: issue}); err != nil {
		return nil, g.redirect(g.h.system.Group, err)
	}
	g.h.slog.Info("handing out a disk key", "node", p.SessionName())
	return g.h.ca.DiskKey(p, r.Salt)
}
