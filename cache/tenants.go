package cache

import (
	"maps"
	"reflect"
	"slices"

	"github.com/spokefs/spokefs/cache/evict"
)

// Tenant is a group of namespaces with a guaranteed part of a Pool: its weight over the sum of all weights. What it does
// not use goes to the others until it needs it.
type Tenant struct {
	Name       string // empty for the namespaces that have no tenant
	Weight     int
	Namespaces []string
}

// share is the part of a pool that belongs to one tenant. It has its own eviction policy, and implements evict.Table
// for that. Pool.shares[0] has the namespaces that no Tenant lists, and so all of them in a pool without tenants.
type share struct {
	*index
	name   string
	weight int // 0 while none of its stores is open
	policy evict.Policy
	// hands holds, for each queue, a position before which it has no blob. For the main queue it is
	// the position of the sweep.
	hands [evict.Queues]position
}

// SetTenants replaces the tenants that one source, such as a hub, has declared. Unless some tenant of some source has a
// name, all namespaces compete freely.
func (p *Pool) SetTenants(source string, tenants []Tenant) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !reflect.DeepEqual(p.tenants[source], tenants) {
		p.tenants[source] = tenants
		p.assignSharesLocked()
	}
}

// assignSharesLocked gives each space the share of its tenant, and each share its weight.
func (p *Pool) assignSharesLocked() {
	var all []Tenant
	for _, source := range slices.Sorted(maps.Keys(p.tenants)) {
		all = append(all, p.tenants[source]...)
	}
	if !slices.ContainsFunc(all, func(t Tenant) bool { return t.Name != "" }) {
		all = nil
	}
	for _, sh := range p.shares {
		sh.weight = 0
	}
	for _, sp := range p.spaces {
		to := p.shares[0]
		if i := slices.IndexFunc(all, func(t Tenant) bool { return slices.Contains(t.Namespaces, sp.name) }); i >= 0 {
			to = p.shareLocked(all[i].Name)
			if sp.store != nil {
				to.weight = all[i].Weight
			}
		}
		p.moveSpaceLocked(sp, to)
	}
	p.shares = slices.DeleteFunc(p.shares, func(sh *share) bool {
		return sh != p.shares[0] && !slices.ContainsFunc(p.spaces, func(sp *space) bool { return sp.share == sh })
	})
}

func (p *Pool) shareLocked(tenant string) *share {
	for _, sh := range p.shares[1:] {
		if sh.name == tenant {
			return sh
		}
	}
	p.shares = append(p.shares, &share{index: &p.index, name: tenant})
	return p.shares[len(p.shares)-1]
}

// moveSpaceLocked hands a space's blobs to another share, with their states.
func (p *Pool) moveSpaceLocked(sp *space, to *share) {
	if sp.share == to {
		return
	}
	for _, seg := range p.index.segments {
		for i := 0; seg.shelf.space == sp && i < len(seg.slots); i++ {
			if seg.slots[i].live() {
				b := p.index.Blob(seg.id(i))
				sp.share.policy.Remove(b)
				to.policy.Adopt(b)
			}
		}
	}
	sp.share, to.hands = to, [evict.Queues]position{}
}

// claimsLocked describes the shares. The result is valid until the next call.
func (p *Pool) claimsLocked() []evict.Claim {
	p.claims = p.claims[:0]
	for _, sh := range p.shares {
		bytes, blobs := sh.policy.Size()
		p.claims = append(p.claims, evict.Claim{Weight: sh.weight, Bytes: bytes + int64(blobs)*(recordFixed+entryLen)})
	}
	return p.claims
}

// victimLocked chooses the blob to evict for the benefit of a share, or of the pool's limit if that is nil. It comes
// from the share that is fullest for its weight. One within its guarantee gives way only to itself.
func (p *Pool) victimLocked(to *share, protected bool) (evict.ID, bool) {
	if len(p.shares) == 1 {
		return p.shares[0].policy.Victim(p.shares[0], p.limit, protected)
	}
	claims := p.claimsLocked()
	for first := true; ; first = false {
		i, ok := evict.Fullest(claims)
		if !ok {
			return 0, false
		}
		sh := p.shares[i]
		forAnotherTenant := to != nil && sh != to
		guaranteed := forAnotherTenant && claims[i].Bytes <= evict.Guarantee(claims, i, p.limit)
		if first || !guaranteed {
			if id, ok := sh.policy.Victim(sh, p.limit, protected); ok || !protected {
				return id, ok
			}
		}
		claims[i].Bytes = 0 // try the next fullest
	}
}

// limitsLocked returns how much of the pool a share can have now, and how much of that is guaranteed. The latter is 0
// without tenants.
func (p *Pool) limitsLocked(sh *share) (limit, guaranteed int64) {
	if sh.weight == 0 {
		return p.limit, 0
	}
	claims, i := p.claimsLocked(), slices.Index(p.shares, sh)
	return evict.Reach(claims, i, p.limit), evict.Guarantee(claims, i, p.limit)
}

// pinnedLocked returns the pinned bytes of all shares.
func (p *Pool) pinnedLocked() (bytes int64) {
	for _, sh := range p.shares {
		bytes += sh.policy.Totals().Pinned
	}
	return bytes
}

// TenantStats describes one tenant's part of a pool.
type TenantStats struct {
	Name  string
	Share float64 // that is guaranteed, from 0 to 1
	Bytes int64
}

// Tenants describes the tenants that have an open store.
func (p *Pool) Tenants() (all []TenantStats) {
	p.mu.Lock()
	defer p.mu.Unlock()
	claims, weights := p.claimsLocked(), 0
	for _, c := range claims {
		weights += c.Weight
	}
	for i, sh := range p.shares {
		if sh.weight > 0 {
			all = append(all, TenantStats{sh.name, float64(sh.weight) / float64(weights), claims[i].Bytes})
		}
	}
	return all
}
