package spoke

import (
	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// Probe reports whether the node can read one byte of a file's published content without the hub, and whether that byte
// is pinned. It fetches nothing, and so takes no right away from a writer. The content's Root is zero if it is inline.
func (s *Spoke) Probe(ino fabric.Ino, c namespace.Content, off int64) (cached, pinned bool) {
	if c.Root.IsZero() {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.meta.readable(s.meta.inodes[ino]), false
	}
	refs, ok := s.content.LocalRefs(&c, off, 1, nil)
	if !ok || len(refs) == 0 { // the manifest is not cached, or the byte is in a hole
		return ok, false
	}
	state := s.cache.State(refs[0])
	return state.Presence == cache.Resident, state.Presence == cache.Resident && state.Pinned
}
