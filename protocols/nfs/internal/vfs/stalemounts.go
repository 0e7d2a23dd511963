package vfs

import (
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// A client keeps the handle of the directory that it has mounted. If that directory is removed, the mount is stale. After a
// restore, only the mount of a portal's root comes back (roots.go).

const (
	// staleMemory is how long a mount counts as stale after its last call. A client does not say when it has given up.
	staleMemory = 10 * time.Minute
	// maxTracked limits the directories, and the stale mounts, that are remembered.
	maxTracked = 4096
)

// StaleMounts finds the clients whose calls fail on a directory that was mounted. The zero value is ready, and it is safe for
// concurrent use.
type StaleMounts struct {
	mu    sync.RWMutex // guards the maps
	roots map[mountRoot]bool
	stale map[mountOfClient]time.Time // when a call last failed
}

type mountRoot struct {
	portal string
	ino    fabric.Ino
}

type mountOfClient struct {
	portal string
	client netip.Addr
}

// NoteRoot records that clients mount a directory.
func (m *StaleMounts) NoteRoot(p fabric.Portal, ino fabric.Ino) {
	root := mountRoot{p.Name(), ino}
	if known, _ := m.lookUp(root); known {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.roots == nil || len(m.roots) == maxTracked { // the roots of portals return with their next use
		m.roots = map[mountRoot]bool{}
	}
	m.roots[root] = true
}

func (m *StaleMounts) lookUp(root mountRoot) (known, anyStale bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.roots[root], len(m.stale) > 0
}

// NoteOutcome looks at a call that has been answered.
func (m *StaleMounts) NoteOutcome(r *Request) {
	if r.Portal == nil || !r.onRoot && r.Err == nil {
		return
	}
	known, anyStale := m.lookUp(mountRoot{r.Portal.Name(), r.Ino})
	switch {
	case known && fabric.CodeOf(r.Err) == fabric.Stale:
		m.noteStale(r)
	case r.Err == nil && anyStale: // it has mounted the portal again, or the directory is back
		m.Forget(r)
	}
}

// Forget ends the report of the client's mount of the call's portal.
func (m *StaleMounts) Forget(r *Request) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.stale, mountOfClient{r.Portal.Name(), r.From})
}

func (m *StaleMounts) noteStale(r *Request) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.stale == nil {
		m.stale = map[mountOfClient]time.Time{}
	}
	mount := mountOfClient{r.Portal.Name(), r.From}
	if _, listed := m.stale[mount]; listed || len(m.stale) < maxTracked {
		m.stale[mount] = time.Now()
	}
}

// List returns the clients with a stale mount in order, by portal.
func (m *StaleMounts) List() map[string][]netip.Addr {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.stale, func(_ mountOfClient, last time.Time) bool { return time.Since(last) > staleMemory })
	clients := map[string][]netip.Addr{}
	for mount := range m.stale {
		clients[mount.portal] = append(clients[mount.portal], mount.client)
	}
	for _, addrs := range clients {
		slices.SortFunc(addrs, netip.Addr.Compare)
	}
	return clients
}
