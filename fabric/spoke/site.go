package spoke

import (
	"cmp"
	"encoding/binary"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/zeebo/xxh3"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/observers"
)

// Site is the set of portals that a node serves. It implements fabric.Portals.
type Site struct {
	mu      sync.RWMutex        // guards the maps
	awaited map[string][]string // by hub; see SetAwaited
	portals map[string]*portal
	slots   map[string]*portalSlot // by name; kept after Remove, since a mount may outlive its portal
}

// NewSite returns an empty Site.
func NewSite() *Site { return &Site{portals: map[string]*portal{}, slots: map[string]*portalSlot{}} }

// Set adds or replaces a portal. dir is the absolute path of its root in the namespace, which need not exist yet.
func (t *Site) Set(name string, s *Spoke, dir string, policy fabric.Policy) {
	p := &portal{name: name, s: s, policy: policy, mode: s.prefetchMode(&policy), id: xxh3.HashString(name)}
	if policy.SnapshotRoot != 0 {
		p.snapshot = s.snapshots.Get(&policy, path.Join(".", dir))
	}
	if s.access.Load().readOnly || p.snapshot != nil {
		p.policy.ReadOnly = true
	}
	for seg := range strings.SplitSeq(path.Clean(dir), "/") {
		if seg != "" {
			p.path = append(p.path, seg)
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if old := t.portals[name]; p.sameTree(old) {
		p.lastRoot = cmp.Or(old.foundRoot(), old.lastRoot)
	}
	if t.slots[name] == nil {
		t.slots[name] = &portalSlot{observers: observers.Set{Log: s.env.Log}}
	}
	p.slot = t.slots[name]
	p.slot.set(p)
	t.portals[name] = p
}

// Remove stops serving a portal.
func (t *Site) Remove(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.removeLocked(name)
}

func (t *Site) removeLocked(name string) {
	if p := t.portals[name]; p != nil {
		p.slot.set(nil)
		delete(t.portals, name)
	}
}

// RemoveAllOf stops serving the portals of a namespace.
func (t *Site) RemoveAllOf(s *Spoke) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for name, p := range t.portals {
		if p.s == s {
			t.removeLocked(name)
		}
	}
}

// NamespaceOf returns the name of a portal's namespace, or "" if the node does not serve the portal.
func (t *Site) NamespaceOf(name string) string {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if p := t.portals[name]; p != nil {
		return p.s.info.Name
	}
	return ""
}

// DirOf returns the path that a portal exports, or "" if the node does not serve the portal.
func (t *Site) DirOf(name string) string {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if p := t.portals[name]; p != nil {
		return "/" + strings.Join(p.path, "/")
	}
	return ""
}

// Portal implements fabric.Portals. The portal's root must exist.
func (t *Site) Portal(name string) (fabric.Portal, error) {
	t.mu.RLock()
	p := t.portals[name]
	t.mu.RUnlock()
	if p == nil {
		return nil, t.missingName(name)
	}
	if err := p.findRoot(); err != nil {
		return nil, err
	}
	return p, nil
}

// Widened returns a portal with the options of a live one that shows its whole namespace, and the directory of the live one,
// which need not exist. It does not follow later changes of the portal, so it is only for an admin's call.
func (t *Site) Widened(name string) (_ fabric.Portal, dir string, _ error) {
	t.mu.RLock()
	p := t.portals[name]
	t.mu.RUnlock()
	if p == nil || p.snapshot != nil {
		return nil, "", fabric.NotExist
	}
	private := NewSite()
	private.Set(name, p.s, "/", p.policy)
	whole, err := private.Portal(name)
	return whole, "/" + strings.Join(p.path, "/"), err
}

// Names implements fabric.Portals.
func (t *Site) Names() []string {
	t.mu.RLock()
	defer t.mu.RUnlock()
	out := make([]string, 0, len(t.portals))
	for name := range t.portals {
		out = append(out, name)
	}
	slices.Sort(out)
	return out
}

// DurableAt reports whether a writable portal of s has durable=spoke.
func (t *Site) DurableAt(s *Spoke) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, p := range t.portals {
		if p.s == s && p.policy.DurableAtSpoke && !p.policy.ReadOnly {
			return true
		}
	}
	return false
}

// Resolve implements fabric.Portals.
func (t *Site) Resolve(h []byte) (fabric.Portal, fabric.Ino, error) {
	if len(h) != fabric.HandleLen || h[0] != handleVersion {
		return nil, 0, fabric.BadHandle
	}
	id := binary.BigEndian.Uint64(h[8:])
	t.mu.RLock()
	var p *portal
	for _, q := range t.portals {
		if q.id == id {
			p = q
		}
	}
	t.mu.RUnlock()
	if p == nil {
		return nil, 0, t.missingID(id)
	}
	ino, err := p.Resolve(h)
	if err != nil {
		return nil, 0, err
	}
	return p, ino, p.findRoot()
}

// PortalAndSpoke returns a portal together with the spoke of its namespace, or NotExist.
func (t *Site) PortalAndSpoke(name string) (fabric.Portal, *Spoke, error) {
	p, err := t.Portal(name)
	if err != nil {
		return nil, nil, err
	}
	return p, p.(*portal).s, nil
}

// SpokeOf returns the spoke that serves a portal, or nil. Unlike PortalAndSpoke, it never waits for the hub.
func (t *Site) SpokeOf(portal string) *Spoke {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if p := t.portals[portal]; p != nil {
		return p.s
	}
	return nil
}

// A portal that the node cannot serve yet must not look removed: clients would give up their mounts and handles.

// SetAwaited replaces the names of a hub's portals that may exist although they are not served. A name that ends in * stands
// for all that begin like it. Such portals are Unavailable.
func (t *Site) SetAwaited(hub string, names []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.awaited == nil {
		t.awaited = map[string][]string{}
	}
	t.awaited[hub] = names
}

func (t *Site) awaits(matches func(name string) bool) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, names := range t.awaited {
		if slices.ContainsFunc(names, matches) {
			return true
		}
	}
	return false
}

// missingName returns the error for a portal that is not served.
func (t *Site) missingName(name string) error {
	matches := func(awaited string) bool {
		prefix, open := strings.CutSuffix(awaited, "*")
		return name == awaited || open && strings.HasPrefix(name, prefix)
	}
	if t.awaits(matches) {
		return fabric.Unavailable
	}
	return fabric.NotExist
}

// missingID returns the error for a handle of a portal that is not served. A handle does not tell its portal's name.
func (t *Site) missingID(id uint64) error {
	if t.awaits(func(awaited string) bool { return strings.HasSuffix(awaited, "*") || xxh3.HashString(awaited) == id }) {
		return fabric.Unavailable
	}
	return fabric.Stale
}
