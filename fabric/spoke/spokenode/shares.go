package spokenode

import (
	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage/transfer/wanlimit"
)

// tenantsAt returns who shares a node: the site's tenants, and one without a name for the other granted namespaces.
func tenantsAt(site *system.Site) (all []wanlimit.Tenant) {
	rest := wanlimit.Tenant{Weight: system.DefaultWeight}
	for _, g := range site.Grants {
		if site.TenantOf(g.Namespace) == "" {
			rest.Namespaces = append(rest.Namespaces, g.Namespace)
		}
	}
	if len(rest.Namespaces) > 0 {
		all = append(all, rest)
	}
	for _, t := range site.Tenants {
		all = append(all, wanlimit.Tenant{Name: t.Name, Weight: max(t.Weight, 1), Namespaces: t.Namespaces})
	}
	return all
}

// shareCache divides the node's cache among the site's tenants, and those of the node's other hubs.
func (s *Node) shareCache(site *system.Site) {
	var all []cache.Tenant
	for _, t := range tenantsAt(site) {
		c := cache.Tenant{Weight: t.Weight}
		if t.Name != "" {
			c.Name = s.qualified(t.Name)
		}
		for _, name := range t.Namespaces {
			c.Namespaces = append(c.Namespaces, s.qualified(name))
		}
		all = append(all, c)
	}
	s.cache.SetTenants(s.deps.hubName, all)
}

func (s *Node) describeShares() (all []admin.TenantShare) {
	for _, t := range s.cache.Tenants() {
		all = append(all, admin.TenantShare{Name: t.Name, Share: t.Share, CacheBytes: t.Bytes})
	}
	return all
}

// shareLink divides the node's rate limits among the site's tenants.
func (r *Remote) shareLink(site *system.Site) {
	was := r.limiter.Divided()
	r.limiter.SetTenants(tenantsAt(site))
	if limits := r.limiter.Status().Limits; !was && r.limiter.Divided() && (limits.Download == 0 || limits.Upload == 0) {
		r.slog.Warn("tenants share this node, and their shares of the link hold only with download_rate and upload_rate in [spoke.limits]")
	}
}
