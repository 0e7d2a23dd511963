package consensus

import (
	"sync"

	"github.com/hashicorp/raft"
)

// inbox passes other nodes' messages to raft's main loop, which must be the only goroutine that changes the term.
//
// Left to itself, raft handles a heartbeat on the goroutine of its connection. A deposed leader's loop then logs its
// next command under the new leader's term, and the replicas diverge (https://github.com/hashicorp/raft/issues/695).
type inbox struct {
	toRaft    chan raft.RPC
	heartbeat chan raft.RPC // the one that waits for the main loop
	copy      incomingCopy

	mu     sync.Mutex // guards the fields below
	term   uint64     // the highest of any heartbeat
	leader Voter      // of that term
}

func newInbox() *inbox {
	return &inbox{toRaft: make(chan raft.RPC), heartbeat: make(chan raft.RPC, 1)}
}

// answerHeartbeat replies at once, so that a follower that waits for its disk does not make the leader step down. The
// reply commits nothing. raft gets the heartbeat later, unless another is waiting already.
func (in *inbox) answerHeartbeat(rpc raft.RPC, currentTerm uint64) {
	req := rpc.Command.(*raft.AppendEntriesRequest)
	in.noteLeader(req)
	select {
	case in.heartbeat <- raft.RPC{Command: req, RespChan: make(chan raft.RPCResponse, 1)}:
	default:
	}
	rpc.Respond(&raft.AppendEntriesResponse{
		ProtocolVersion: raft.ProtocolVersionMax,
		Term:            max(currentTerm, req.Term),
		Success:         req.Term >= currentTerm,
	}, nil)
}

func (in *inbox) noteLeader(req *raft.AppendEntriesRequest) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if req.Term > in.term {
		in.term = req.Term
		in.leader = Voter{ID: string(req.ID), Addr: string(req.Addr)}
	}
}

// leaderAfter returns the leader of a later term, if one has sent a heartbeat. raft does not know of it while its main
// loop waits for the disk.
func (in *inbox) leaderAfter(term uint64) (Voter, bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.leader, in.term > term
}
