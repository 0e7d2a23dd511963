package spokenode

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/system"
)

func (s *Node) applyKeys(site *system.Site) {
	keys := make(map[string]system.Key, len(site.Keys))
	for _, k := range slices.Concat(site.Keys, site.NarrowedKeys) {
		keys[k.Access] = k
	}
	for _, t := range site.Tenants {
		for _, k := range t.Keys {
			k.Tenant = t.Name
			keys[k.Access] = k
		}
	}
	s.keys.Store(&keys)
}

// Key returns the S3 key with that access key ID.
func (s *Node) Key(access string) (k system.Key, ok bool) {
	if keys := s.keys.Load(); keys != nil {
		k, ok = (*keys)[access]
	}
	return k, ok
}

// policyOf returns a portal's policy with its tenant. The tenants and namespaces of a further hub get its name as a prefix,
// so that no key or user of this node's own hub reaches them.
func (s *Node) policyOf(p *system.Portal) fabric.Policy {
	policy := p.Policy()
	policy.Namespace = s.qualified(p.Namespace)
	if tenant := s.Announced().TenantOf(p.Namespace); tenant != "" {
		policy.Tenant = s.qualified(tenant)
	}
	return policy
}
