package hubnode

import (
	"cmp"
	"context"
	"io"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/maintenance"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/internal/access/accesslog"
)

const (
	// defaultAccessAudit is the default of config.Hub.AccessAudit.
	defaultAccessAudit = 400 * 24 * time.Hour
	expireAccessEvery  = 6 * time.Hour
	// Finding paths reads all names of a namespace. If that takes longer than quickSearch, the next search waits
	// searchRest times as long, and paths keep their inode numbers meanwhile.
	quickSearch, searchRest = time.Second, 10
)

var _ wire.AccessLog = rpcHandler{}

func (h *Hub) accessStore(s *served) *accesslog.Store {
	return &accesslog.Store{Bucket: h.bucket, Prefix: packPrefix(s.info) + maintenance.AccessAuditDir, Namespace: s.info.Name}
}

// StoreAccesses implements wire.AccessLog.
func (g rpcHandler) StoreAccesses(ctx context.Context, p identity.Peer, ns string, batch []byte) error {
	s, _, err := g.authorize(ctx, p, ns)
	if err != nil && g.h.purging(nodeName(p), ns) { // its last accesses matter most, and it learns nothing by sending them
		s, err = g.h.namespace(ns)
	}
	if err != nil {
		return err
	}
	return g.h.accessStore(s).Put(ctx, p.Spoke, p.Node, batch, s.findPaths)
}

// StoreAccesses stores a batch of the colocated spoke's access audit.
func (w *colocatedConnector) StoreAccesses(ctx context.Context, batch []byte) error {
	s, err := w.h.namespace(w.namespace)
	if err != nil {
		return err
	}
	return w.h.accessStore(s).Put(ctx, system.HomeSpoke, w.h.cfg.Name, batch, s.findPaths)
}

// pathSearches paces the searches for the paths of inodes.
type pathSearches struct {
	mu        sync.Mutex // held during a search; guards notBefore
	notBefore time.Time
}

// findPaths implements accesslog.Finder.
func (s *served) findPaths(inodes map[fabric.Ino]bool) map[fabric.Ino]string {
	s.pathSearches.mu.Lock()
	defer s.pathSearches.mu.Unlock()
	began := time.Now()
	if began.Before(s.pathSearches.notBefore) {
		return nil
	}
	v, done := s.group.state.View()
	defer done()
	paths := namespace.Paths(v, inodes)
	if took := time.Since(began); took > quickSearch {
		s.pathSearches.notBefore = time.Now().Add(searchRest * took)
	}
	return paths
}

// expireAccesses deletes old batches while this node leads the namespace.
func (h *Hub) expireAccesses(s *served) {
	for {
		select {
		case <-time.After(expireAccessEvery):
		case <-s.ctx.Done():
			return
		}
		if !s.engine.Leads() {
			continue
		}
		before := h.deps.Wall().Add(-cmp.Or(h.cfg.AccessAudit.Duration, defaultAccessAudit))
		if err := h.accessStore(s).Expire(s.ctx, before); err != nil && s.ctx.Err() == nil {
			h.slog.Warn("cannot delete old entries of the access audit", "namespace", s.info.Name, "err", err)
		}
	}
}

// accessStores returns the store of one namespace, or of all if ns is empty.
func (a Admin) accessStores(ctx context.Context, ns string) (stores []*accesslog.Store, err error) {
	const op = "read the access audit"
	if ns != "" {
		s, err := a.syncedNamespace(ctx, op, ns)
		if err != nil {
			return nil, err
		}
		return []*accesslog.Store{a.hub.accessStore(s)}, nil
	}
	if err := a.onlyHub(op); err != nil {
		return nil, err
	}
	for _, s := range a.hub.allServed() {
		stores = append(stores, a.hub.accessStore(s))
	}
	return stores, nil
}

// SearchAccesses implements ops.Node.
func (a Admin) SearchAccesses(ctx context.Context, q admin.AccessQuery) (admin.AccessPage, error) {
	stores, err := a.accessStores(ctx, q.Namespace)
	if err != nil {
		return admin.AccessPage{}, err
	}
	return accesslog.Search(ctx, stores, q, a.hub.deps.Wall())
}

// ExportAccesses implements ops.Node.
func (a Admin) ExportAccesses(ctx context.Context, q admin.AccessQuery, w io.Writer) error {
	stores, err := a.accessStores(ctx, q.Namespace)
	if err != nil {
		return err
	}
	return accesslog.Export(ctx, stores, q, a.hub.deps.Wall(), w)
}
