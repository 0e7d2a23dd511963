package consensus

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

// messageTime bounds the wait for the reply to one message.
const messageTime = 10 * time.Second

// transport is raft's network with our corrections. It shortens replication messages to a number of bytes: raft reads
// what it has sent from the request after the call, so it continues with the entries that were left out. It sends none
// while the disk has stalled.
type transport struct {
	*raft.NetworkTransport
	cfg   Config
	disk  *diskWatch
	inbox *inbox
}

// Consumer implements raft.Transport.
func (t transport) Consumer() <-chan raft.RPC { return t.inbox.toRaft }

// SetHeartbeatHandler implements raft.Transport. It ignores raft's handler; see inbox.
func (transport) SetHeartbeatHandler(func(raft.RPC)) {}

// AppendEntries implements raft.Transport.
func (t transport) AppendEntries(
	id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if t.disk.stalled.Load() {
		return errStalled
	}
	req.Entries = entriesWithin(req.Entries, t.cfg.MaxMessage)
	return t.NetworkTransport.AppendEntries(id, to, req, resp)
}

// TimeoutNow implements raft.Transport. It gives up early, because the leader refuses all commands until it returns.
func (t transport) TimeoutNow(id raft.ServerID, to raft.ServerAddress, req *raft.TimeoutNowRequest, _ *raft.TimeoutNowResponse) error {
	done := make(chan error, 1)
	go func() { done <- t.NetworkTransport.TimeoutNow(id, to, req, new(raft.TimeoutNowResponse)) }()
	select {
	case err := <-done:
		return err
	case <-time.After(t.cfg.Election):
		return errors.New("no reply")
	}
}

// AppendEntriesPipeline implements raft.Transport.
func (t transport) AppendEntriesPipeline(id raft.ServerID, to raft.ServerAddress) (raft.AppendPipeline, error) {
	p, err := t.NetworkTransport.AppendEntriesPipeline(id, to)
	if err != nil {
		return nil, err
	}
	return pipeline{p, t.cfg.MaxMessage, t.disk}, nil
}

// pipeline is transport's counterpart for a stream of replication messages.
type pipeline struct {
	raft.AppendPipeline
	limit int
	disk  *diskWatch
}

// AppendEntries implements raft.AppendPipeline. raft stops reading replies after a refusal, and a send that waits for
// room would then wait for ever. Closing the pipeline makes raft open another.
func (p pipeline) AppendEntries(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if p.disk.stalled.Load() {
		return nil, errStalled
	}
	req.Entries = entriesWithin(req.Entries, p.limit)
	stuck := time.AfterFunc(messageTime, func() { p.Close() })
	defer stuck.Stop()
	return p.AppendPipeline.AppendEntries(req, resp)
}
