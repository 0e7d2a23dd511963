package hubnode

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/keyuse"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/system"
)

// RecordKeyUses implements wire.FrontEndHelper.
func (g rpcHandler) RecordKeyUses(ctx context.Context, p identity.Peer, report []byte) error {
	return g.redirect(g.h.system.Group, g.h.recordKeyUses(ctx, p.Spoke, report))
}

// RecordKeyUses stores when the colocated spoke's clients last used S3 keys. The report is JSON (docs/internals/protocols/wire.md).
func (h *Hub) RecordKeyUses(ctx context.Context, report []byte) error {
	return h.recordKeyUses(ctx, system.HomeSpoke, report)
}

func (h *Hub) recordKeyUses(ctx context.Context, spoke string, message []byte) error {
	const op = "record the use of keys"
	var report keyuse.Report
	if err := json.Unmarshal(message, &report); err != nil || len(report) > keyuse.MaxReport {
		return &fabric.Error{Op: op, Code: fabric.Invalid, Err: err}
	}
	v, done, err := h.system.Synced(ctx)
	if err != nil {
		return err
	}
	uses := newUses(v, spoke, report, h.now())
	done()
	if len(uses) > 0 {
		_, err = h.system.Change(ctx, op, system.Command{UseKeys: &uses})
	}
	return err
}

// newUses returns the uses that are worth a command. Of many nodes that use one key, only the first causes one.
func newUses(v kv.View, spoke string, report keyuse.Report, now fabric.Time) system.KeyUses {
	uses := system.KeyUses{}
	for access, age := range report {
		k, ok := system.GetKey(v, access)
		at := now - fabric.Time(max(age, 0))
		if ok && at > k.LastUsed+fabric.Time(keyuse.Precision) && servesKeys(v, spoke, k.Tenant) {
			uses[access] = at
		}
	}
	return uses
}

// servesKeys reports whether a spoke is given a tenant's S3 keys.
func servesKeys(v kv.View, spoke, tenant string) bool {
	s, _ := system.GetSpoke(v, spoke)
	return spoke == system.HomeSpoke || !s.Revoked && slices.ContainsFunc(s.Usable(), func(g system.Grant) bool {
		return g.Shows("s3") && system.TenantOf(v, g.Namespace) == tenant
	})
}
