package consensus

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spokefs/spokefs/fabric"
)

// changeTime bounds how long a change of members waits to be taken in; its outcome is seen by the
// next look.
const changeTime = 10 * time.Second

// near is how many entries a new member may lag to become a voter: from then on it can only lag for
// as long as the log takes to send them.
const near = 1000

// Leader is the member that leads, as far as this node knows; its ID is "" if none is known.
func (l *Log) Leader() Voter {
	addr, id := l.raft.LeaderWithID()
	return Voter{ID: string(id), Addr: string(addr)}
}

// Voters are the group's members that vote, as far as this node knows.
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

// servers are the group's members, as far as this node knows.
func (l *Log) servers() []raft.Server { return l.raft.GetConfiguration().Configuration().Servers }

// Removed says whether the group goes on without this node, which has been a member. One that was away then
// gets no entry any more that could tell it, so it asks those that it knew.
func (l *Log) Removed(ctx context.Context) bool {
	if l.relay == nil || l.Leader().ID != "" {
		return false
	}
	return slices.ContainsFunc(l.servers(), func(s raft.Server) bool {
		return string(s.ID) != l.cfg.Node && fabric.CodeOf(l.relay.call(ctx, string(s.Address), askMember, []byte(l.cfg.Node)).err) == fabric.NotExist
	})
}

// Settle makes one step towards the members that are wanted, if this node leads: call it again and
// again. A new one is filled before it votes, so that the group never waits for it; one that is not
// wanted goes, this node last. done says that nothing was left to do.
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
	for _, w := range want {
		id, addr := raft.ServerID(w.ID), raft.ServerAddress(w.Addr)
		wanted[id] = true
		s, member := have[id]
		switch {
		case !member:
			return false, l.raft.AddNonvoter(id, addr, 0, changeTime).Error()
		case s.Suffrage == raft.Voter && s.Address != addr:
			return false, l.raft.AddVoter(id, addr, 0, changeTime).Error()
		case s.Suffrage != raft.Voter && s.Address != addr:
			return false, l.raft.AddNonvoter(id, addr, 0, changeTime).Error()
		case s.Suffrage != raft.Voter:
			if !l.filled(ctx, string(addr)) {
				return false, nil
			}
			return false, l.raft.AddVoter(id, addr, 0, changeTime).Error()
		}
	}
	for _, s := range f.Configuration().Servers {
		if wanted[s.ID] {
			continue
		}
		if s.ID == raft.ServerID(l.cfg.Node) {
			l.yield() // the next leader removes us
			return false, nil
		}
		return false, l.raft.RemoveServer(s.ID, 0, changeTime).Error()
	}
	return true, nil
}

// filled reports whether a member has nearly all of the log. One that has applied nothing is not
// filled however short the log is: it may still need a checkpoint of any size.
func (l *Log) filled(ctx context.Context, addr string) bool {
	if l.relay == nil {
		return false
	}
	index, err := l.relay.reached(ctx, addr)
	return err == nil && index > 0 && index+near >= l.raft.CommitIndex()
}

// Hand gives leadership to a member, if this node has it and that one could go on at once. An error is
// a member that is not there, or lags.
func (l *Log) Hand(ctx context.Context, to Voter) error {
	if !l.filled(ctx, to.Addr) {
		return &fabric.Error{Op: "hand over to " + to.ID, Code: fabric.Unavailable}
	}
	return l.raft.LeadershipTransferToServer(raft.ServerID(to.ID), raft.ServerAddress(to.Addr)).Error()
}

// yield gives leadership to whichever member is nearest to having all; there may be none.
func (l *Log) yield() {
	if l.raft.State() != raft.Leader {
		return
	}
	if v, err := l.Voters(); err != nil || len(v) < 2 {
		return
	}
	_ = l.raft.LeadershipTransfer().Error() // else they elect one when we are gone
}
