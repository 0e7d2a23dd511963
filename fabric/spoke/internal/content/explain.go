package content

import (
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/earlier"
)

var outcomeTexts = map[earlier.Outcome]string{
	earlier.Found:       "It crosses the link as deltas from an earlier version.",
	earlier.FastLink:    "It crossed the link whole, because the hub is near, or the link is faster than this machine makes deltas.",
	earlier.NoCandidate: "It crossed the link whole, because no other file of its size has been read or written here.",
	earlier.NotCached:   "It crossed the link whole, because the other files of its size are not cached.",
	earlier.Unlike:      "It crossed the link whole, because it resembles none of the cached files that could be its earlier version.",
	earlier.NotSought:   "No earlier version was sought, because little of it was read, and the last file of its size had none.",
	earlier.SmallChange: "It was sent without deltas, because less than 4 MiB of it were written between two syncs.",
}

// ExplainDeltas says whether content has crossed the link as deltas, and why not. It returns "" if this node has not moved it lately.
func (s *Store) ExplainDeltas(c *namespace.Content) string {
	_, pays := s.cfg.DeltasPay()
	switch seen := s.recent.Find(c.Root); {
	case seen != nil:
		return outcomeTexts[seen.Outcome()]
	case !pays || c.Root.IsZero():
		return ""
	case c.Root.External():
		return "It crosses the link whole, because it is still in an import's source."
	case c.Size < earlier.MinSize:
		return "It crosses the link whole, because deltas are for files of 4 MiB or more."
	}
	return ""
}
