package spokenode

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/retry"
)

// Serve makes the node serve what the hub has assigned to it. It attaches new namespaces, and so may wait for the hub.
// A namespace that cannot be attached does not hold back the rest.
func (s *Node) Serve(ctx context.Context, site system.Site) error {
	err := s.attachAll(ctx, &site)
	s.announce(&site)
	return err
}

// ServeLatest is Serve for what ask returns. It asks again while attaching takes long, so that the wait for one
// namespace does not keep access to the others alive.
func (s *Node) ServeLatest(ctx context.Context, ask func(context.Context) (system.Site, error)) error {
	site, err := ask(ctx)
	if err != nil {
		return err
	}
	return s.announceAfter(ctx, &site, ask, func() error { return s.attachAll(ctx, &site) })
}

// siteSource returns what the hub assigns to the node now.
type siteSource = func(context.Context) (system.Site, error)

// announceAfter announces site once prepare has returned. If that takes long, it announces newer ones from ask instead.
func (s *Node) announceAfter(ctx context.Context, site *system.Site, ask siteSource, prepare func() error) error {
	ctx, prepared := context.WithCancel(ctx)
	var asking sync.WaitGroup
	asking.Go(func() {
		for {
			if !retry.Sleep(ctx, refreshEvery) {
				return
			}
			// A node that the hub refuses gets an empty site.
			if newer, err := ask(ctx); err == nil || fabric.CodeOf(err) == fabric.Denied {
				site = &newer
			}
			s.announce(site)
		}
	})
	err := prepare()
	prepared()
	asking.Wait()
	s.announce(site)
	return err
}

// attachAll detaches the namespaces that were removed, and attaches those that are granted.
func (s *Node) attachAll(ctx context.Context, site *system.Site) error {
	if err := s.acceptClusterVersion(site); err != nil {
		return err
	}
	s.applyGrants(site.Grants) // also before attaching, which may take long
	errs := []error{s.detachRemoved(site)}
	for _, g := range site.Grants {
		errs = append(errs, s.attachInTurn(ctx, g.Namespace, site.Generations[g.Namespace]))
	}
	return errors.Join(errs...)
}

// announce applies a site's grants, keys, users and portals. It never waits for the hub.
func (s *Node) announce(site *system.Site) {
	s.applyGrants(site.Grants)
	s.applyKeys(site)
	s.shareCache(site)
	s.announced.Store(site)
	s.Show(site.Portals)
}

// acceptClusterVersion comes before a journal is opened. It refuses a hub that this release cannot serve, so that the node can
// still go back to the hub's release, and otherwise keeps older releases away from the data directory.
func (s *Node) acceptClusterVersion(site *system.Site) error {
	if site.Level == 0 { // the empty site of a node that the hub refuses
		return nil
	}
	if speaks := s.cfg.Versions(); site.Level < speaks.Min {
		return &fabric.Error{
			Op: "serve", Code: fabric.Unsupported,
			Err: fmt.Errorf("the hub is at cluster version %d, and this node supports %v: upgrade the hub first", site.Level, speaks),
		}
	}
	if s.dir.Mark != nil {
		if err := s.dir.Mark(site.Level); err != nil { // as on a full disk; the hub refuses older releases too
			s.slog.Warn("cannot mark the data directory; will retry", "err", err)
		}
	}
	return nil
}

// Announced returns what the hub last assigned to the node, which must not be changed. It is empty before the first Serve.
func (s *Node) Announced() *system.Site {
	if site := s.announced.Load(); site != nil {
		return site
	}
	return &system.Site{}
}

// applyGrants tells each attached namespace its grant; one without takes no more changes.
func (s *Node) applyGrants(grants []system.Grant) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.noteUnopenedLocked(grants)
	site := system.Spoke{Grants: grants}
	for name, a := range s.spokes {
		g, ok := site.Granted(name)
		a.granted = ok
		a.withdrawn = !ok
		a.spoke.Limit(g.Limits, g.ReadOnly || !ok)
	}
}

func (s *Node) isWithdrawn(namespace string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	a := s.spokes[namespace]
	return a != nil && a.withdrawn
}

// Show makes the portals those that are given, of the namespaces that are attached. Those of a further hub get its name as
// a prefix, and are left out if that name is taken or too long.
func (s *Node) Show(portals []system.Portal) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.showAuditsLocked(portals)
	keep := map[string]bool{}
	for _, p := range portals {
		if s.deps.within != nil {
			if p.Name = s.deps.hubName + "-" + p.Name; len(p.Name) > system.MaxName ||
				s.Site.SpokeOf(p.Name) != nil && !s.showsLocked(p.Name) {
				continue
			}
		}
		// One that is yet to be detached must not be taken for a later namespace of its name.
		if a := s.spokes[p.Namespace]; a != nil && a.generation >= s.Announced().Generations[p.Namespace] {
			s.Site.Set(p.Name, a.spoke, p.Path, s.policyOf(&p))
			keep[p.Name] = true
		}
	}
	for _, name := range s.Site.Names() {
		if !keep[name] && s.showsLocked(name) {
			s.Site.Remove(name)
		}
	}
	s.awaitUnattachedLocked(portals)
}

// showsLocked reports whether a portal is one of this hub's.
func (s *Node) showsLocked(portal string) bool {
	a := s.spokes[s.Site.NamespaceOf(portal)]
	return a != nil && a.spoke == s.Site.SpokeOf(portal)
}

// portals returns the names of this hub's portals at the node.
func (s *Node) portals() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(s.Site.Names(), func(name string) bool { return !s.showsLocked(name) })
}

// Namespaces returns the attached namespaces by name. Those of further hubs are called HUB.NAME.
func (s *Node) Namespaces() map[string]*spoke.Spoke {
	all := s.ownNamespaces()
	for _, h := range s.hubs() {
		for name, sp := range h.ownNamespaces() {
			all[h.qualified(name)] = sp
		}
	}
	return all
}

func (s *Node) ownNamespaces() map[string]*spoke.Spoke {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := map[string]*spoke.Spoke{}
	for name, a := range s.spokes {
		all[name] = a.spoke
	}
	return all
}

// receiverOf returns the node that has a copy of a namespace's journal, or "".
func (s *Node) receiverOf(namespace string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a := s.spokes[namespace]; a != nil && a.sender != nil {
		return a.sender.Receiver()
	}
	return ""
}

// Describe adds the node's portals, cache and namespaces to a status.
func (s *Node) Describe(status *admin.Status) {
	status.Portals = s.Site.Names()
	status.Cache, status.CacheDisks = s.cache.Status()
	status.Tenants = s.describeShares()
	s.describeNamespaces(status, "")
	for _, name := range slices.Sorted(maps.Keys(s.hubs())) {
		if h := s.hubs()[name]; h != nil {
			h.describeNamespaces(status, name+".")
			described := h.describeHub()
			if status.Hubs = append(status.Hubs, described); described.Problem != "" {
				status.Problems = append(status.Problems, "the attached hub "+name+": "+described.Problem)
			}
		}
	}
}

func (s *Node) describeNamespaces(status *admin.Status, prefix string) {
	s.describeUnopened(status, prefix)
	all := s.ownNamespaces()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		sp := all[name]
		st := sp.Status()
		n := admin.Namespace{
			Name: prefix + name, ID: sp.Info().ID, State: st.State, Term: st.Term,
			Dirty: st.Dirty, Bytes: st.Journal, Parked: st.Parked, Lapsed: st.Lapsed, Steps: st.Steps, SingleCopy: st.SingleCopy,
			GrantWithdrawn: s.isWithdrawn(name), JournalError: st.JournalError,
		}
		for _, j := range st.StoppedJobs {
			job := admin.StoppedJob{Group: j.Group, UID: j.Writer.UID, Portal: j.Writer.Portal, Shares: j.Shares, SilentNode: j.SilentNode}
			n.StoppedJobs = append(n.StoppedJobs, job)
		}
		if n.CopyAt = s.receiverOf(name); n.CopyAt != "" {
			n.Journal, n.SingleCopy = "two-copy", 0
		} else if st.SingleCopy > 0 || s.Site.DurableAt(sp) {
			n.Journal = "single-copy"
			n.CopyMissing = s.cfg.Peer.CopyJournal
		}
		status.Namespaces = append(status.Namespaces, n)
		c := sp.Cache().Stats()
		status.Wan.Asked += sp.Asked()
		status.Wan.Raw += c.FetchedRaw
		status.Wan.Stored += c.Fetched
	}
}
