package hub

import (
	"context"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// The leader's part in moving NFS clients between nodes: it tells their former nodes, and forgets the clients that do not
// come back. See docs/internals/nfs-site.md.

const (
	// reviewClientsEvery is the time between searches for clients without a node.
	reviewClientsEvery = time.Second
	// unwantedLockLife is how long such a client keeps locks that are in nobody's way, as a silent session does.
	unwantedLockLife = 24 * time.Hour
)

// absentClients are the clients without a node. Their grace periods start anew in each term, because no client can
// reclaim while there is no leader. Namespace.mu guards it.
type absentClients struct {
	term     fabric.Term // of the last review; since counts only in that term
	reviewed fabric.Instant
	since    map[namespace.ExpireClient]fabric.Instant // when a review first found each client absent, by the op that would expire it
}

func expiryOf(c *namespace.Client) namespace.ExpireClient {
	return namespace.ExpireClient{ID: c.ID, Arrived: c.Arrived}
}

// absenceLocked returns for how long this leader has seen a client without a node.
func (n *Namespace) absenceLocked(c *namespace.Client) time.Duration {
	since, ok := n.absent.since[expiryOf(c)]
	if !ok || n.absent.term != n.term {
		return 0
	}
	return n.deps.Boot().Sub(since)
}

// followClaims acts on the claims and releases of an applied command.
func (s *Session) followClaims(ops []namespace.Op, res []namespace.OpResult) {
	for i := range min(len(ops), len(res)) {
		switch ops[i].(type) {
		case *namespace.ClaimClient:
			if res[i].Code == fabric.Locked {
				s.n.tellFormerNodes(namespace.Claim{Session: s.id, Number: uint32(res[i].Number)})
			}
		case *namespace.ReleaseClient:
			s.n.wakeEffects() // locks may have become free
		}
	}
}

// tellFormerNodes asks for the claims that one has replaced. Its node repeats it until they are gone, so a lost message
// does no harm.
func (n *Namespace) tellFormerNodes(claim namespace.Claim) {
	var c namespace.Client
	n.view(func(v kv.View) { c, _ = namespace.ClaimedClient(v, claim) })
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, former := range c.Former {
		n.sendLocked(former.Session, &rights.ClientMoved{Number: former.Number})
		n.retireIfSilentLocked(former.Session)
	}
}

// expireAbsentClients forgets the clients whose grace period is over, unless they have locks that nobody waits for.
func (n *Namespace) expireAbsentClients(leaderCtx context.Context) {
	n.mu.Lock()
	recent := n.deps.Boot().Sub(n.absent.reviewed) < reviewClientsEvery
	n.mu.Unlock()
	if recent {
		return
	}
	var absent []namespace.Client
	locking := map[fabric.SessionID]bool{}
	n.view(func(v kv.View) {
		for c := range namespace.Clients(v) {
			if !c.Served() {
				absent = append(absent, c)
				locking[c.ID] = namespace.HasLocks(v, c.ID)
			}
		}
	})
	for ops := range slices.Chunk(n.reviewAbsent(absent, locking), namespace.MaxOps) {
		n.propose(leaderCtx, ops...) // if it fails, the next review finds them again
	}
}

// reviewAbsent records which clients are absent, and returns the ops that expire those that are due.
func (n *Namespace) reviewAbsent(absent []namespace.Client, locking map[fabric.SessionID]bool) (due []namespace.Op) {
	n.mu.Lock()
	defer n.mu.Unlock()
	awaited := map[fabric.SessionID]bool{}
	for _, queue := range n.lockQueues {
		for _, w := range queue {
			awaited[w.holder] = true
		}
	}
	now := n.deps.Boot()
	since := map[namespace.ExpireClient]fabric.Instant{}
	for _, c := range absent {
		absence := n.absenceLocked(&c)
		since[expiryOf(&c)] = now.Add(-absence)
		hasOnlyUnwantedLocks := locking[c.ID] && !awaited[c.ID]
		outlivedGrace := absence > c.Grace && !hasOnlyUnwantedLocks
		if outlivedGrace || absence > unwantedLockLife {
			due = append(due, new(expiryOf(&c)))
		}
	}
	n.absent = absentClients{n.term, now, since}
	return due
}

// expireAbsentHolders forgets the clients whose grace period is over and whose locks are in the way of l.
func (s *Session) expireAbsentHolders(ctx context.Context, ino fabric.Ino, l fabric.Lock) {
	n := s.n
	var holders []namespace.Client
	n.view(func(v kv.View) {
		for _, h := range namespace.GetLocks(v, ino) {
			if !h.Moves() || !h.Excludes(&namespace.GrantedLock{Lock: l.Whole(), Session: s.id}) {
				continue
			}
			if c, ok := namespace.GetClient(v, h.Session); ok {
				holders = append(holders, c)
			}
		}
	})
	for _, c := range holders {
		n.mu.Lock()
		over := n.absenceLocked(&c) > c.Grace
		n.mu.Unlock()
		if over {
			n.propose(ctx, new(expiryOf(&c))) // if it fails, the lock is refused
		}
	}
}
