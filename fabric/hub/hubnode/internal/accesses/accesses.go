// Package accesses has the admin operations that read the access audit.
package accesses

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/accesslog"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/adminop"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
)

// Admin reads the access audit.
type Admin struct {
	hub  *adminop.Hub
	node *Node
}

// Node is what else an Admin needs of a hub node.
type Node struct {
	StoreOf func(namespace.Info) *accesslog.Store
	Wall    func() time.Time
}

// NewAdmin returns the operations of a hub. The zero Admin has those of a spoke, which fail.
func NewAdmin(hub *adminop.Hub, node *Node) Admin { return Admin{hub, node} }

// accessStores returns the stores that a query reads.
func (a Admin) accessStores(ctx context.Context, q admin.AccessQuery) (stores []*accesslog.Store, err error) {
	const op = "read the access audit"
	if err := a.hub.Only(op); err != nil {
		return nil, err
	}
	all := a.hub.Namespaces.All()
	if q.Namespace != "" {
		s, err := a.hub.Namespace(ctx, op, q.Namespace)
		if err != nil {
			return nil, err
		}
		all = []*serving.Namespace{s}
	}
	v, done, err := a.hub.Synced(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	if !knowsSite(ctx, v, q) {
		return nil, &fabric.Error{Op: op, Code: fabric.Invalid, Err: fmt.Errorf("no spoke is known as %.80q; ask without a site", q.Site)}
	}
	unaudited := map[string]map[string]bool{}
	for _, s := range all {
		unaudited[s.Info.Name] = map[string]bool{}
	}
	for p := range system.Portals(v) {
		if portals := unaudited[p.Namespace]; portals != nil {
			portals[p.Name] = !p.Audit
		}
	}
	user, _ := system.GetUser(v, q.User)
	for _, s := range all {
		store := a.node.StoreOf(s.Info)
		store.Unaudited = unaudited[s.Info.Name]
		store.UserUnknown = !knowsUser(ctx, v, q.User)
		if user.UID != nil && user.Tenant == system.TenantOf(v, s.Info.Name) {
			store.UIDs = map[string]uint32{user.Name: *user.UID}
		}
		stores = append(stores, store)
	}
	return stores, nil
}

// SearchAccesses implements ops.Node.
func (a Admin) SearchAccesses(ctx context.Context, q admin.AccessQuery) (admin.AccessPage, error) {
	stores, err := a.accessStores(ctx, q)
	if err != nil {
		return admin.AccessPage{}, err
	}
	return accesslog.Search(ctx, stores, q, a.node.Wall())
}

// ExportAccesses implements ops.Node.
func (a Admin) ExportAccesses(ctx context.Context, q admin.AccessQuery, w io.Writer) error {
	stores, err := a.accessStores(ctx, q)
	if err != nil {
		return err
	}
	return accesslog.Export(ctx, stores, q, a.node.Wall(), w)
}

// knowsSite reports whether a query's site, if any, is one that the caller may know. A tenant knows only its own.
func knowsSite(ctx context.Context, v kv.View, q admin.AccessQuery) bool {
	if q.Site == "" || q.Site == system.HomeSpoke {
		return true
	}
	spoke, known := system.GetSpoke(v, q.Site)
	_, granted := spoke.Granted(q.Namespace)
	return known && (granted || admin.TenantOf(ctx) == "")
}

// knowsUser reports whether a query's user, if any, is an ID, or a user or S3 key that the caller may know.
func knowsUser(ctx context.Context, v kv.View, name string) bool {
	if _, err := strconv.ParseUint(name, 10, 32); err == nil || name == "" {
		return true
	}
	user, isUser := system.GetUser(v, name)
	key, isKey := system.GetKey(v, name)
	return isUser && adminop.Visible(ctx, user.Tenant) || isKey && adminop.Visible(ctx, key.Tenant)
}
