package consensus

import (
	"errors"
	"io"
	"time"

	"github.com/hashicorp/raft"
)

// Limits of replication.
const (
	messageTime         = 10 * time.Second // for the reply to one message
	maxPipelined        = 16               // messages to a member that await their reply
	maxEntriesInMessage = 64               // raft reads that many before Config.MaxMessage applies
)

// transport is raft's network with our corrections. It shortens replication messages to a number of bytes: raft reads
// what it has sent from the request after the call, so it continues with the entries that were left out. It sends none
// that durable.maySend refuses.
type transport struct {
	*raft.NetworkTransport
	cfg      Config
	store    *durable
	inbox    *inbox
	catchUps *catchUps
}

// Consumer implements raft.Transport.
func (t transport) Consumer() <-chan raft.RPC { return t.inbox.toRaft }

// SetHeartbeatHandler implements raft.Transport. It ignores raft's handler; see inbox.
func (transport) SetHeartbeatHandler(func(raft.RPC)) {}

// AppendEntries implements raft.Transport.
func (t transport) AppendEntries(
	id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if err := t.store.maySend(req.Term); err != nil {
		return err
	}
	req.Entries = entriesWithin(req.Entries, t.cfg.MaxMessage)
	err := t.NetworkTransport.AppendEntries(id, to, req, resp)
	if err == nil && resp.Success {
		t.catchUps.sent(id, req, 0)
	}
	return err
}

// InstallSnapshot implements raft.Transport.
func (t transport) InstallSnapshot(
	id raft.ServerID, to raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	data = watchedReader{data, func(int) { t.catchUps.sending(id, req.LastLogIndex) }}
	return t.NetworkTransport.InstallSnapshot(id, to, req, resp, data)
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
	return pipeline{p, id, t.cfg.MaxMessage, t.store, t.catchUps}, nil
}

// pipeline is transport's counterpart for a stream of replication messages.
type pipeline struct {
	raft.AppendPipeline
	to       raft.ServerID
	limit    int
	store    *durable
	catchUps *catchUps
}

// AppendEntries implements raft.AppendPipeline. raft stops reading replies after a refusal, and a send that waits for
// room would then wait for ever. Closing the pipeline makes raft open another.
func (p pipeline) AppendEntries(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if err := p.store.maySend(req.Term); err != nil {
		return nil, err
	}
	req.Entries = entriesWithin(req.Entries, p.limit)
	stuck := time.AfterFunc(messageTime, func() { p.Close() })
	defer stuck.Stop()
	future, err := p.AppendPipeline.AppendEntries(req, resp)
	if err == nil {
		p.catchUps.sent(p.to, req, 2*maxPipelined*maxEntriesInMessage) // as many replies may wait as requests
	}
	return future, err
}
