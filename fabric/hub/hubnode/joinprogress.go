package hubnode

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/consensus"
	"github.com/spokefs/spokefs/fabric/system"
)

// groupJoin is the progress of a new node in one group.
type groupJoin struct {
	last     consensus.Progress
	advanced time.Time // when it last got further than ever
	// A copy that starts over under the same leader, or a log that outruns the node, is no progress.
	copyTerm    fabric.Term // in which the copy began
	mostCopied  int64
	leastBehind uint64 // 0 until it has applied an entry
}

// after returns the join after one more look at the node. p is nil if the node did not answer.
func (j groupJoin) after(now time.Time, term fabric.Term, p *consensus.Progress) groupJoin {
	if j.advanced.IsZero() {
		j.copyTerm = term
		j.advanced = now
	}
	if p == nil {
		return j
	}
	if startedOver := p.Copied < j.last.Copied; startedOver && term != j.copyTerm {
		j.copyTerm, j.mostCopied, j.leastBehind = term, 0, 0
	}
	j.last = *p
	if p.Copied > j.mostCopied {
		j.mostCopied = p.Copied
		j.advanced = now
	}
	if behind := p.Behind + 1; p.Applied > 0 && (j.leastBehind == 0 || behind < j.leastBehind) {
		j.leastBehind = behind
		j.advanced = now
	}
	return j
}

// joins holds the groups in which nodes do not vote yet, by node ID and group.
type joins struct {
	mu     sync.Mutex // guards byNode, whose values never change
	byNode map[string]map[string]groupJoin
}

func (js *joins) get(id string) map[string]groupJoin {
	js.mu.Lock()
	defer js.mu.Unlock()
	return js.byNode[id]
}

func (js *joins) set(id string, groups map[string]groupJoin) {
	js.mu.Lock()
	defer js.mu.Unlock()
	if js.byNode == nil {
		js.byNode = map[string]map[string]groupJoin{}
	}
	js.byNode[id] = groups
	if len(groups) == 0 {
		delete(js.byNode, id)
	}
}

// describe adds up a node's groups. It returns nil if nothing is known.
func (js *joins) describe(id string, now time.Time) *admin.JoinProgress {
	groups := js.get(id)
	if len(groups) == 0 {
		return nil
	}
	sum := &admin.JoinProgress{Groups: len(groups), Stalled: math.MaxInt64}
	for _, j := range groups {
		sum.Copied += j.last.Copied
		sum.Size += j.last.Size
		sum.Behind += j.last.Behind
		sum.Stalled = min(sum.Stalled, now.Sub(j.advanced)) // the groups share a link, so one may wait for the others
	}
	return sum
}

// watchJoin asks a node for its progress in the groups in which it does not vote.
func (ms *membership) watchJoin(ctx context.Context, m system.Member) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	before, joining := ms.peers.joins.get(m.ID), map[string]groupJoin{}
	for name, g := range ms.groups() {
		log, ok := g.Log.(raftLog)
		if !ok || g.HasVoter(m.ID) {
			continue
		}
		term, _, _ := log.Leading()
		var p consensus.Progress
		err := ctx.Err()
		if err == nil {
			p, err = log.ProgressOf(ctx, voter(m))
		}
		if err == nil {
			joining[name] = before[name].after(time.Now(), term, &p)
		} else {
			joining[name] = before[name].after(time.Now(), term, nil)
		}
	}
	ms.peers.joins.set(m.ID, joining)
}
