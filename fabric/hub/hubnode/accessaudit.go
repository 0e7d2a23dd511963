package hubnode

import (
	"cmp"
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric/access/accesslog"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/adminop"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/hub/maintenance"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
)

const (
	// defaultAccessAudit is the default of config.Hub.AccessAudit.
	defaultAccessAudit = 400 * 24 * time.Hour
	expireAccessEvery  = 6 * time.Hour
)

// accessAudit keeps the access audit of each namespace in the bucket, below the namespace's prefix.
type accessAudit struct {
	*env
	bucket     *hubBucket
	namespaces *serving.Set
}

func (au *accessAudit) storeOf(info namespace.Info) *accesslog.Store {
	prefix := hubbucket.PackPrefix(info) + maintenance.AccessAuditDir
	return &accesslog.Store{Bucket: au.bucket.Plain, Prefix: prefix, Namespace: info.Name}
}

// StoreAccesses implements wire.AccessLog.
func (g rpcHandler) StoreAccesses(ctx context.Context, p identity.Peer, ns string, batch []byte) error {
	s, _, err := g.authorize(ctx, p, ns)
	if err != nil && g.h.residency.Purging(nodeName(p), ns) { // its last accesses matter most, and it learns nothing by sending them
		s, err = g.h.namespaces.Get(ns)
	}
	if err != nil {
		return err
	}
	return g.h.audit.storeOf(s.Info).Put(ctx, p.Spoke, p.Node, batch, s.FindPaths)
}

// StoreAccesses stores a batch of the colocated spoke's access audit.
func (w *colocatedConnector) StoreAccesses(ctx context.Context, batch []byte) error {
	s, err := w.namespaces.Get(w.namespace)
	if err != nil {
		return err
	}
	return w.audit.storeOf(s.Info).Put(ctx, system.HomeSpoke, w.cfg.Name, batch, s.FindPaths)
}

// expiry returns the round that deletes a namespace's old batches. A batch must be old in two rounds, so that a clock that is
// ahead for a while deletes nothing.
func (au *accessAudit) expiry(s *serving.Namespace) func(context.Context) error {
	previous := au.deps.Wall()
	return func(ctx context.Context) error {
		earlier, now := previous, au.deps.Wall()
		previous = now
		if now.UnixNano() < earlier.UnixNano() {
			earlier = now
		}
		return au.storeOf(s.Info).Expire(ctx, earlier.Add(-cmp.Or(au.cfg.AccessAudit.Duration, defaultAccessAudit)))
	}
}

// mark marks in the access audit a change of a portal that begins or ends a period without one. old is the portal
// before the change, and now is nil if it is removed.
func (au *accessAudit) mark(ctx context.Context, old system.Portal, now *system.Portal) error {
	if now != nil && now.Namespace == old.Namespace && now.Audit == old.Audit {
		return nil
	}
	s, err := au.namespaces.Get(old.Namespace)
	if err != nil {
		return err
	}
	if old.Audit {
		return au.storeOf(s.Info).MarkOff(ctx, old.Name, au.deps.Wall())
	}
	return au.storeOf(s.Info).MarkOn(ctx, old.Name, au.deps.Wall())
}

// markTime bounds the wait for the bucket in markChange.
const markTime = 10 * time.Second

// markChange is mark for a command that is about to be made. old is the portal that it changes, if any. An
// audit cannot be turned off without a mark, but nothing else fails for want of one.
func (au *accessAudit) markChange(ctx context.Context, old system.Portal, c *system.Command) error {
	if old.Name == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, markTime)
	defer cancel()
	err := au.mark(ctx, old, c.SetPortal)
	if err != nil && !(old.Audit && c.SetPortal != nil && !c.SetPortal.Audit) {
		au.slog.Warn("the access audit may not show when a portal was without one", "portal", old.Name, "err", err)
		return nil
	}
	return err
}

// changedPortal returns the portal that a command replaces or removes, or the zero value. That of another tenant is left
// out, because the command will be refused.
func changedPortal(ctx context.Context, v kv.View, c *system.Command) system.Portal {
	name := c.RemovePortal
	if c.SetPortal != nil {
		name = c.SetPortal.Name
	}
	if old, ok := system.GetPortal(v, name); ok && adminop.Visible(ctx, system.TenantOf(v, old.Namespace)) {
		return old
	}
	return system.Portal{}
}
