package nfs4

import (
	"context"
	"crypto/sha256"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/nfs/internal/rpc"
	"github.com/spokefs/spokefs/protocols/nfs/internal/state4"
)

// visit is a client's time at this node, from its first session until the table forgets it. See docs/internals/nfs-site.md.
type visit struct {
	client  *state4.Client
	minor   uint32
	arrived time.Time
	ctx     context.Context // ends with the visit
	end     context.CancelFunc
	traffic rpc.Traffic

	claims    sync.Map      // from the ID of a namespace to a *claim; added to under clientState.mu
	waiting   atomic.Int32  // requests that wait for a claim
	reclaimed chan struct{} // closed by RECLAIM_COMPLETE
	reopens   reopens

	// clientState.mu guards these.
	recovering bool          // it has used a file handle before RECLAIM_COMPLETE, so it is not a new mount
	gathered   chan struct{} // closed once this node has the orphans that the client has left at other nodes
}

func newVisit(c *state4.Client, minor uint32) *visit {
	v := &visit{client: c, minor: minor, arrived: time.Now(), reclaimed: make(chan struct{}), gathered: make(chan struct{})}
	v.ctx, v.end = context.WithCancel(context.Background())
	v.reopens = newReopens()
	close(v.gathered)
	return v
}

// describeLocked returns what the hub is told of the client.
func (v *visit) describeLocked(grace time.Duration) fabric.SiteClient {
	c := v.client
	name := sha256.Sum256(fmt.Appendf(nil, "%s %d %s", c.Machine.Home, c.Verifier, c.Owner))
	return fabric.SiteClient{
		Name: [16]byte(name[:]), Mount: c.Mount(), MountUnknown: v.recovering && !c.Returning, Arrived: v.arrived, Grace: grace,
	}
}

// canStartOverLocked reports whether an eviction would free no lock that the client has reclaimed. Only a claim keeps those.
func (v *visit) canStartOverLocked() bool {
	_, locks := v.client.Count()
	return v.recovering || locks == 0
}

// claimIn returns nil if the client has no claim in a namespace.
func (v *visit) claimIn(namespace uint64) *claim {
	entry, _ := v.claims.Load(namespace)
	cl, _ := entry.(*claim)
	return cl
}

// evictLocked makes a client start again, at whichever node it reaches. Each of its claims removes the state in its
// namespace, once the hub keeps that.
func (cs *clientState) evictLocked(v *visit) {
	cs.table.Evict(v.client)
	cs.table.RemoveStates(v.client, func(s *state4.State) bool { return s.Kind == state4.Delegation || v.claimIn(s.File.Namespace) == nil })
}

// noticeTime is how long an eviction waits for delegations. A client that is still here would go on using them otherwise.
const noticeTime = time.Second

func (s *Server) evict(v *visit) {
	if v.ctx.Err() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(v.ctx, noticeTime)
	defer cancel()
	s.lender.recallWhere(ctx, func(lent *state4.State) bool { return lent.Client == v.client })
	s.log.Info("nfs: a client has moved to another node, or must reclaim its state", "client", v.client.Addr, "name", v.client.Owner)
	s.state.lock()
	defer s.state.unlock()
	s.state.evictLocked(v)
}

// ClientInfo describes a client of this node.
type ClientInfo struct {
	state4.Identity
	Minor        uint32
	Traffic      *rpc.Traffic
	Opens, Locks int
}

// Clients returns the clients of this node.
func (s *Server) Clients() (all []ClientInfo) {
	s.state.lock()
	defer s.state.unlock()
	for c, v := range s.state.visits {
		opens, locks := c.Count()
		all = append(all, ClientInfo{c.Identity, v.minor, &v.traffic, opens, locks})
	}
	return all
}

// EndClients frees the opens and locks of some clients, as the end of their leases would.
func (s *Server) EndClients(which func(state4.Identity) bool) {
	t := s.state.lock()
	defer s.state.unlock()
	for c := range s.state.visits {
		if which(c.Identity) {
			t.RemoveClient(c)
		}
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// await reports whether c is closed before ctx ends.
func await(ctx context.Context, c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	case <-ctx.Done():
		return false
	}
}
