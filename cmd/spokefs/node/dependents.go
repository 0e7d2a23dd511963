package node

import (
	"context"
	"path"
	"slices"

	"github.com/spokefs/spokefs/fabric/system"
)

// dependents are the portals and quotas of a tree.
type dependents struct{ portals, quotas []string }

// dependentsOf lists the portals and quotas below a path of a portal and, with withTop, at the path itself. Only a hub node
// knows them all. They serve only for warnings, so a failure leaves them out.
func (p *Process) dependentsOf(ctx context.Context, portal, name string, withTop bool) (d dependents) {
	if p.hub == nil {
		return d
	}
	portals, _ := p.Portals(ctx)
	at := slices.IndexFunc(portals, func(o system.Portal) bool { return o.Name == portal })
	if at < 0 {
		return d
	}
	namespace, top := portals[at].Namespace, path.Join("/", below(portals[at].Path, name))
	inTree := func(dir string) bool { return contains(top, dir) && (withTop || dir != top) }
	for _, o := range portals {
		if o.Namespace == namespace && o.Snapshot == "" && inTree(path.Join("/", o.Path)) {
			d.portals = append(d.portals, o.Name)
		}
	}
	quotas, _ := p.Quotas(ctx, namespace)
	for _, q := range quotas {
		if inTree(q.Path) {
			d.quotas = append(d.quotas, q.Path)
		}
	}
	slices.Sort(d.quotas)
	return d
}
