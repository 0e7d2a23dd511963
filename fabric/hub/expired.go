package hub

import (
	"maps"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

const (
	// expiredMemory is limited, because machines that are rented by the hour often end without a goodbye.
	expiredMemory = time.Hour
	maxEnded      = 1024
)

// endedSessions has the last renewal of each node whose session the hub has ended, unless the node has a new one.
type endedSessions map[string]fabric.Instant

func (n *Namespace) rememberEndedLocked(s *Session) {
	if n.ended == nil {
		n.ended = endedSessions{}
	}
	maps.DeleteFunc(n.ended, func(_ string, renewed fabric.Instant) bool { return !n.isRecent(renewed) })
	if len(n.ended) < maxEnded {
		n.ended[s.node] = s.lastRenewal
	}
}

// MarkStandIn says that another node has opened the session in the name of a lost one, which therefore has not come back.
func (s *Session) MarkStandIn() {
	s.n.mu.Lock()
	defer s.n.mu.Unlock()
	s.standIn = true
	s.n.rememberEndedLocked(s)
}

func (n *Namespace) isRecent(renewed fabric.Instant) bool {
	return n.deps.Boot().Sub(renewed) <= expiredMemory
}

// expiredNodesLocked returns the nodes whose lease has run out lately. Their sessions last until they are in somebody's way.
func (n *Namespace) expiredNodesLocked() (nodes []string) {
	for node, renewed := range n.ended {
		if n.term != 0 && n.isRecent(renewed) { // only the leader sees a node return
			nodes = append(nodes, node)
		}
	}
	for _, s := range n.sessions {
		if n.silentLocked(s) && n.isRecent(s.lastRenewal) {
			nodes = append(nodes, s.node)
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}
