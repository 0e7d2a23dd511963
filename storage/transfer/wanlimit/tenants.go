package wanlimit

import "reflect"

// Tenant is a group of namespaces with a guaranteed part of each rate: its weight over the sum of all weights. What it
// does not use goes to the others.
type Tenant struct {
	Name       string
	Weight     int
	Namespaces []string
}

// tenants is how the link is divided. It is immutable, apart from what the pacers' mutexes guard in the shares.
type tenants struct {
	given       []Tenant
	byNamespace map[string]*tenantShares
}

// tenantShares is one tenant's share of each direction. The zero value is that of a link that is not divided.
type tenantShares struct {
	name     string
	down, up *share
}

// SetTenants divides the rates among tenants. Fewer than two have the link to themselves.
func (l *Limiter) SetTenants(all []Tenant) {
	if len(all) < 2 {
		all = nil
	}
	if old := l.tenants.Load(); old == nil && all == nil || old != nil && reflect.DeepEqual(old.given, all) {
		return
	}
	var next *tenants
	var down, up []*share
	total := 0
	for _, t := range all {
		total += t.Weight
	}
	for _, t := range all {
		if next == nil {
			next = &tenants{given: all, byNamespace: map[string]*tenantShares{}}
		}
		part := float64(t.Weight) / float64(total)
		s := &tenantShares{t.Name, &share{part: part}, &share{part: part}}
		down, up = append(down, s.down), append(up, s.up)
		for _, name := range t.Namespaces {
			next.byNamespace[name] = s
		}
	}
	l.down.setShares(down)
	l.up.setShares(up)
	l.tenants.Store(next)
}

// Divided reports whether the link is divided among tenants.
func (l *Limiter) Divided() bool { return l.tenants.Load() != nil }

func (l *Limiter) sharesOf(namespace string) tenantShares {
	if t := l.tenants.Load(); t != nil && t.byNamespace[namespace] != nil {
		return *t.byNamespace[namespace]
	}
	return tenantShares{}
}

// TenantOf returns the tenant of a namespace, or "" if the link is not divided.
func (l *Limiter) TenantOf(namespace string) string { return l.sharesOf(namespace).name }

// Exchanged charges a tenant for the messages of a metadata call, which carry its small files.
func (l *Limiter) Exchanged(namespace string, sent, received int) {
	s := l.sharesOf(namespace)
	l.up.chargeShare(s.up, int64(sent))
	l.down.chargeShare(s.down, int64(received))
}
