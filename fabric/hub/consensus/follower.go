package consensus

import (
	"context"
	"io"
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// follower gives raft the inbox's messages, and corrects those that it would mishandle. It awaits each reply, so that it
// judges a message by the log that raft will apply it to.
type follower struct {
	raft    *raft.Raft
	inbox   *inbox
	entries *entries
}

// run feeds raft until ctx ends.
func (f follower) run(ctx context.Context, network <-chan raft.RPC) {
	for {
		var rpc raft.RPC
		select {
		case rpc = <-network:
		case rpc = <-f.inbox.heartbeat:
		case <-ctx.Done():
			return
		}
		switch req := rpc.Command.(type) {
		case *raft.AppendEntriesRequest:
			rpc.RespChan <- f.append(ctx, req)
		case *raft.InstallSnapshotRequest:
			f.install(ctx, rpc, req)
		default:
			rpc.RespChan <- f.ask(ctx, req, nil)
		}
	}
}

// ask returns raft's reply to a message.
func (f follower) ask(ctx context.Context, req any, data io.Reader) raft.RPCResponse {
	reply := make(chan raft.RPCResponse, 1)
	select {
	case f.inbox.toRaft <- raft.RPC{Command: req, Reader: data, RespChan: reply}:
	case <-ctx.Done():
	}
	select {
	case r := <-reply:
		return r
	case <-ctx.Done():
		return raft.RPCResponse{Error: raft.ErrRaftShutdown}
	}
}

func (f follower) append(ctx context.Context, req *raft.AppendEntriesRequest) raft.RPCResponse {
	limitCommit(req)
	first, err := f.entries.FirstIndex()
	if err != nil {
		return raft.RPCResponse{Error: err}
	}
	if first > 0 {
		skipCompacted(req, first-1)
	} else if snapshot := f.raft.AppliedIndex(); req.PrevLogEntry < snapshot {
		skipCompacted(req, snapshot)
	}
	return f.ask(ctx, req, nil)
}

// limitCommit lets a message commit only the entries that it proves equal to the leader's. raft would commit up to the
// end of the follower's log, which may be an earlier leader's.
func limitCommit(req *raft.AppendEntriesRequest) {
	req.LeaderCommitIndex = min(req.LeaderCommitIndex, req.PrevLogEntry+uint64(len(req.Entries)))
}

// skipCompacted takes the entries up to an index out of a message. They are committed, and only in a snapshot, so they
// match those of any later leader. raft would refuse the message, or store them again with the members that they name
// (https://github.com/hashicorp/raft/pull/774).
func skipCompacted(req *raft.AppendEntriesRequest, through uint64) {
	if req.PrevLogEntry <= through {
		req.PrevLogEntry, req.PrevLogTerm = 0, 0
		req.Entries = slices.DeleteFunc(req.Entries, func(e *raft.Log) bool { return e.Index <= through })
	}
}

// install gives raft a snapshot, unless this node has its last entry. raft would take the state back to it, and drop the
// entries that it has acknowledged since (https://github.com/hashicorp/raft/pull/771).
func (f follower) install(ctx context.Context, rpc raft.RPC, req *raft.InstallSnapshotRequest) {
	probe := f.append(ctx, &raft.AppendEntriesRequest{
		RPCHeader: req.RPCHeader, Term: req.Term,
		PrevLogEntry: req.LastLogIndex, PrevLogTerm: req.LastLogTerm, LeaderCommitIndex: req.LastLogIndex,
	})
	if has, ok := probe.Response.(*raft.AppendEntriesResponse); ok && has.Success {
		go func() { // the sender reads no reply before it has sent all
			_, err := io.Copy(io.Discard, rpc.Reader)
			rpc.Respond(&raft.InstallSnapshotResponse{RPCHeader: has.RPCHeader, Term: has.Term, Success: true}, err)
		}()
		return
	}
	reply := f.ask(ctx, req, f.inbox.copy.begin(req.LastLogIndex, req.Size, rpc.Reader))
	if installed, ok := reply.Response.(*raft.InstallSnapshotResponse); ok && installed.Success {
		f.endLogAt(ctx, req)
	}
	rpc.RespChan <- reply
}

// endLogAt tells raft that its log ends with the snapshot that it has installed. It has emptied the log, but remembers the
// old end, and would refuse all entries before that (https://github.com/hashicorp/raft/issues/697). Only an append moves
// that end, so this one replaces an entry in pretence.
func (f follower) endLogAt(ctx context.Context, req *raft.InstallSnapshotRequest) {
	last := &raft.Log{Index: req.LastLogIndex, Term: req.LastLogTerm, Type: raft.LogNoop}
	f.entries.pretended.Store(last)
	f.ask(ctx, &raft.AppendEntriesRequest{RPCHeader: req.RPCHeader, Term: req.Term, Entries: []*raft.Log{last}}, nil)
	if ctx.Err() == nil { // otherwise raft may still be at it
		f.entries.pretended.Store(nil)
	}
}

// entries is the log as raft sees it.
type entries struct {
	*raft.LogCache
	// pretended is the entry of endLogAt. It is never stored, and seems to conflict with the one at its index.
	pretended atomic.Pointer[raft.Log]
}

// GetLog implements raft.LogStore.
func (s *entries) GetLog(index uint64, e *raft.Log) error {
	if p := s.pretended.Load(); p != nil && p.Index == index {
		*e = raft.Log{Index: index, Type: raft.LogNoop}
		return nil
	}
	return s.LogCache.GetLog(index, e)
}

// StoreLogs implements raft.LogStore.
func (s *entries) StoreLogs(all []*raft.Log) error {
	if len(all) == 1 && all[0] == s.pretended.Load() {
		return nil
	}
	return s.LogCache.StoreLogs(all)
}
