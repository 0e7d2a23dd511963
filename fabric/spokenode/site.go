package spokenode

import (
	"context"
	"maps"
	"slices"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/system"
)

// Serve makes the node serve what the hub has assigned to it. It attaches new namespaces, and so may wait for the hub.
func (s *Node) Serve(ctx context.Context, site system.Site) error {
	s.applyGrants(site.Grants) // also before attaching, which may take long or fail
	if err := s.detachRemoved(&site); err != nil {
		return err
	}
	for _, g := range site.Grants {
		if err := s.attach(ctx, g.Namespace, site.Generations[g.Namespace]); err != nil {
			return err
		}
	}
	s.applyGrants(site.Grants)
	keys := make(map[string]system.Key, len(site.Keys))
	for _, k := range slices.Concat(site.Keys, site.NarrowedKeys) {
		keys[k.Access] = k
	}
	s.keys.Store(&keys)
	s.announced.Store(&site)
	s.Show(site.Portals)
	return nil
}

// Announced returns what the hub last assigned to the node, which must not be changed. It is empty before the first Serve.
func (s *Node) Announced() *system.Site {
	if site := s.announced.Load(); site != nil {
		return site
	}
	return &system.Site{}
}

// Key returns the S3 key with that access key ID.
func (s *Node) Key(access string) (k system.Key, ok bool) {
	if keys := s.keys.Load(); keys != nil {
		k, ok = (*keys)[access]
	}
	return k, ok
}

// applyGrants tells each attached namespace its grant; one without takes no more changes.
func (s *Node) applyGrants(grants []system.Grant) {
	s.mu.Lock()
	defer s.mu.Unlock()
	site := system.Spoke{Grants: grants}
	for name, a := range s.spokes {
		g, ok := site.Granted(name)
		a.granted = ok
		a.spoke.Limit(g.Limits, g.ReadOnly || !ok)
	}
}

// Show makes the portals those that are given, of the namespaces that are attached.
func (s *Node) Show(portals []system.Portal) {
	s.mu.Lock()
	defer s.mu.Unlock()
	keep := map[string]bool{}
	for _, p := range portals {
		if a := s.spokes[p.Namespace]; a != nil {
			s.Site.Set(p.Name, a.spoke, p.Path, p.Policy())
			keep[p.Name] = true
		}
	}
	for _, name := range s.Site.Names() {
		if !keep[name] {
			s.Site.Remove(name)
		}
	}
}

// Namespaces returns the attached namespaces by name.
func (s *Node) Namespaces() map[string]*spoke.Spoke {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := map[string]*spoke.Spoke{}
	for name, a := range s.spokes {
		all[name] = a.spoke
	}
	return all
}

// Describe adds the node's portals, cache and namespaces to a status.
func (s *Node) Describe(status *admin.Status) {
	status.Portals = s.Site.Names()
	status.Cache, status.CacheDisks = s.cache.Status()
	all := s.Namespaces()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		sp := all[name]
		st := sp.Status()
		n := admin.Namespace{
			Name: name, ID: sp.Info().ID, State: st.State, Term: st.Term,
			Dirty: st.Dirty, Bytes: st.Journal, Parked: st.Parked, Lapsed: st.Lapsed, Steps: st.Steps, SingleCopy: st.SingleCopy,
		}
		if st.SingleCopy > 0 || s.Site.DurableAt(sp) {
			n.Journal = "single-copy" // journals are not replicated
		}
		status.Namespaces = append(status.Namespaces, n)
		c := sp.Cache().Stats()
		status.Wan.Asked += sp.Asked()
		status.Wan.Raw += c.FetchedRaw
		status.Wan.Stored += c.Fetched
	}
}
