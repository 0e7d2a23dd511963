package fuse

import (
	"context"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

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

// auditsWithoutOpens reports whether a snapshot's mount has come under an audit after the kernel stopped sending opens.
// The kernel then gets attributes that it may not keep, and so asks for them before each open.
func (c *connection) auditsWithoutOpens() bool {
	return c.noOpen.Load() && c.frozen(c.root()) && c.portal.Policy().Audit
}

// exposeNextRead drops the pages of a file that may be about to be opened, so that the audit sees who reads it.
func (f *files) exposeNextRead(in *fuse.GetAttrIn, a *fabric.Attr) {
	if a.Type == fabric.TypeFile && in.Flags()&fuse.FUSE_GETATTR_FH == 0 && f.auditsWithoutOpens() {
		f.cache.dropPages(in.NodeId, 0, 0)
	}
}

// reportUnseenOpens states in the access audit that a mount with NoOpen may hide who reads. It returns when ctx ends.
func (f *files) reportUnseenOpens(ctx context.Context) {
	t := time.NewTicker(gapEvery)
	defer t.Stop()
	for audited := false; ; {
		select {
		case <-t.C:
			before := audited
			if audited = f.auditsWithoutOpens(); audited && !before {
				f.cache.invalidateAll(ctx)
			}
			fabric.RecordAccess(f.portal, fabric.Origin{Protocol: "fuse"},
				fabric.ActionGap, "/", "a mount with no-open does not report reads")
		case <-ctx.Done():
			return
		}
	}
}
