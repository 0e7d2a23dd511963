package consensus

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/retry"
)

// changeTime bounds the wait for a membership change to be accepted. The next call of Settle sees its outcome.
const changeTime = 10 * time.Second

// near is how many entries a new member may lag and still become a voter.
const near = 1000

// Leader returns the leader as far as this node knows. Its ID is empty if none is known.
func (l *Log) Leader() Voter {
	if later, ok := l.inbox.leaderAfter(l.raft.CurrentTerm()); ok {
		return later
	}
	addr, id := l.raft.LeaderWithID()
	return Voter{ID: string(id), Addr: string(addr)}
}

// Voters returns the voting members as far as this node knows.
func (l *Log) Voters() ([]Voter, error) {
	f := l.raft.GetConfiguration()
	if err := f.Error(); err != nil {
		return nil, err
	}
	var out []Voter
	for _, s := range f.Configuration().Servers {
		if s.Suffrage == raft.Voter {
			out = append(out, Voter{ID: string(s.ID), Addr: string(s.Address)})
		}
	}
	return out, nil
}

// servers returns all members as far as this node knows.
func (l *Log) servers() []raft.Server { return l.raft.GetConfiguration().Configuration().Servers }

// Removed reports whether this node has been removed from the group. A node that was offline at the time gets no entry
// that says so, so it asks the members that it knew.
func (l *Log) Removed(ctx context.Context) bool {
	if l.relay == nil || l.Leader().ID != "" {
		return false
	}
	return slices.ContainsFunc(l.servers(), func(s raft.Server) bool {
		return string(s.ID) != l.cfg.Node &&
			fabric.CodeOf(l.relay.call(ctx, string(s.Address), askMember, []byte(l.cfg.Node)).err) == fabric.NotExist
	})
}

// Settle makes one step towards the wanted membership if this node leads. Call it repeatedly until done. A new member
// catches up before it votes, so the group never waits for it. Unwanted members are removed, this node last.
func (l *Log) Settle(ctx context.Context, want []Voter) (done bool, err error) {
	f := l.raft.GetConfiguration()
	if err := f.Error(); err != nil {
		return false, err
	}
	have := map[raft.ServerID]raft.Server{}
	for _, s := range f.Configuration().Servers {
		have[s.ID] = s
	}
	wanted := map[raft.ServerID]bool{}
	filling := false
	for _, w := range want {
		id, addr := raft.ServerID(w.ID), raft.ServerAddress(w.Addr)
		wanted[id] = true
		s, member := have[id]
		if old, ok := replaced(have, want, w); ok {
			return false, l.raft.RemoveServer(old, 0, changeTime).Error()
		}
		switch {
		case !member:
			return false, l.raft.AddNonvoter(id, addr, 0, changeTime).Error()
		case s.Suffrage == raft.Voter && s.Address != addr:
			return false, l.raft.AddVoter(id, addr, 0, changeTime).Error()
		case s.Suffrage != raft.Voter && s.Address != addr:
			return false, l.raft.AddNonvoter(id, addr, 0, changeTime).Error()
		case s.Suffrage != raft.Voter:
			if l.filled(ctx, string(addr)) {
				return false, l.raft.AddVoter(id, addr, 0, changeTime).Error()
			}
			filling = true
		}
	}
	if filling {
		return false, nil
	}
	for _, s := range f.Configuration().Servers {
		if wanted[s.ID] {
			continue
		}
		if s.ID == raft.ServerID(l.cfg.Node) {
			return false, l.handToAny(ctx, want) // the next leader removes us
		}
		return false, l.raft.RemoveServer(s.ID, 0, changeTime).Error()
	}
	return true, nil
}

// replaced returns an unwanted member that has w's address. It must go first, because Raft refuses two members at one
// address.
func replaced(have map[raft.ServerID]raft.Server, want []Voter, w Voter) (raft.ServerID, bool) {
	for id, s := range have {
		if string(s.Address) == w.Addr && !slices.ContainsFunc(want, func(v Voter) bool { return v.ID == string(id) }) {
			return id, true
		}
	}
	return "", false
}

// filled reports whether a member has nearly all of the log. One that has applied nothing has not, however short the
// log is, because it may still need a checkpoint of any size.
func (l *Log) filled(ctx context.Context, addr string) bool {
	if l.relay == nil {
		return false
	}
	index, err := l.relay.reached(ctx, addr)
	return err == nil && index > 0 && index+near >= l.raft.CommitIndex()
}

// Hand transfers leadership to a member, if this node leads. It fails if that member is unreachable or lags.
func (l *Log) Hand(ctx context.Context, to Voter) error {
	if !l.keepsUp(ctx, to.Addr) || !l.leads() { // after a shutdown, raft might never answer
		return &fabric.Error{Op: "hand over to " + to.ID, Code: fabric.Unavailable}
	}
	return l.raft.LeadershipTransferToServer(raft.ServerID(to.ID), raft.ServerAddress(to.Addr)).Error()
}

// keepsUp reports whether a member applies a new entry promptly. A leader refuses commands during a transfer, and
// after two transfers to a member whose replication is stuck it may refuse them in all its later terms too
// (https://github.com/hashicorp/raft/issues/696).
func (l *Log) keepsUp(ctx context.Context, addr string) bool {
	if l.relay == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, 2*l.cfg.Election)
	defer cancel()
	barrier := l.enqueue(ctx, nil)
	if barrier.err != nil {
		return false
	}
	for {
		index, err := l.relay.reached(ctx, addr)
		if err != nil || index >= barrier.index {
			return err == nil
		}
		if !retry.Sleep(ctx, l.cfg.Election/20) {
			return false
		}
	}
}

// handToAny transfers leadership to the first of the members that can take it.
func (l *Log) handToAny(ctx context.Context, members []Voter) error {
	var failures []error
	for _, to := range members {
		err := l.Hand(ctx, to)
		if err == nil {
			return nil
		}
		failures = append(failures, err)
	}
	return errors.Join(failures...)
}

// yield transfers leadership to the most up-to-date member, if there is one. Only a log that closes may call it;
// see keepsUp.
func (l *Log) yield() {
	if l.raft.State() != raft.Leader {
		return
	}
	if v, err := l.Voters(); err != nil || len(v) < 2 {
		return
	}
	_ = l.raft.LeadershipTransfer().Error() // if this fails, they elect a leader once we are gone
}
