package spoke

import (
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/spokefs/spokefs/fabric"
)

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
