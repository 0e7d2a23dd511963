package wire

import (
	"context"
	"time"

	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
)

// A frozen or partitioned hub node refuses nothing, and a timeout at each such node would outlast the lease. So a session whose
// renewal is late or has failed looks for the leader at all nodes at once. See "Finding the leader" in docs/internals/hub.md.

// searchEvery is how long a renewal is unanswered before a search, and the least time between two searches.
const searchEvery = time.Second

// searchWhileLate searches at the other nodes every searchEvery, until stop is called.
func (s *Conn) searchWhileLate() (stop func()) {
	stopped := make(chan struct{})
	late := time.AfterFunc(searchEvery, func() {
		for {
			s.search(s.c.leaderOf(s.ns).node)
			select {
			case <-time.After(searchEvery):
			case <-stopped:
				return
			}
		}
	})
	return func() {
		late.Stop()
		close(stopped)
	}
}

// search sends a renewal to each node but skip, which may be nil. It does not wait for the answers.
func (s *Conn) search(skip *hubNode) {
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	if len(s.c.nodes) < 2 || time.Since(s.searched) < searchEvery {
		return
	}
	s.searched = time.Now()
	for _, n := range s.c.nodes {
		if n != skip {
			go s.followIfLeader(n)
		}
	}
}

// followIfLeader sends the namespace's calls to a node if the node grants a renewal, for which it needs a quorum. Unlike a
// routed call, this renewal is not cancelled when another call changes the presumed leader.
func (s *Conn) followIfLeader(n *hubNode) {
	ctx, cancel := context.WithTimeout(s.with(context.Background()), connectTime)
	defer cancel()
	if _, err := pb.NewFabricClient(n.conns[control]).Renew(ctx, &pb.RenewRequest{}); err != nil {
		return
	}
	n.resetBackoff() // the node may have restarted, and a call on a connection that is still down would leave it again
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	if s.c.spots[s.ns].node != n {
		s.c.setLeaderLocked(s.ns, n)
	}
}
