package consensus

import (
	"context"
	"encoding/binary"
	"io"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/retry"
)

// A member that gets a snapshot needs all entries after it. Copying a large state takes longer than the log usually
// reaches back, so the leader keeps those entries until the member has them. For a member that is joining, the other nodes keep
// them too, because one of them may lead by then.

// catchUpPatience is how long a member may take nothing before the log stops waiting for it.
const catchUpPatience = 10 * time.Minute

// catchUps tracks the members that this node has sent a snapshot, until they have caught up.
type catchUps struct {
	lowOnSpace func() bool // may be nil

	mu      sync.Mutex // guards the maps
	members map[raft.ServerID]catchUp
	joining map[raft.ServerID]catchUp // the members that do not vote yet, by their own accounts
}

type catchUp struct {
	index    uint64 // the member has, or is being sent, the state up to this entry
	advanced time.Time
	copied   int64 // bytes, if it is joining
}

// setJoining replaces the members that are joining. The progress of one that has not answered is nil.
func (c *catchUps) setJoining(answers map[raft.ServerID]*Progress) {
	c.mu.Lock()
	defer c.mu.Unlock()
	joining := map[raft.ServerID]catchUp{}
	for id, p := range answers {
		member := c.joining[id]
		if p != nil {
			index := max(p.Applied, p.copyIndex)
			if index != member.index || p.Copied != member.copied {
				member = catchUp{index: index, copied: p.Copied, advanced: time.Now()}
			}
		}
		joining[id] = member
	}
	c.joining = joining
}

// watchJoins asks the members that do not vote for their progress, until the Log is closed.
func (l *Log) watchJoins() {
	for retry.Sleep(l.ctx, l.cfg.Election) {
		answers := map[raft.ServerID]*Progress{}
		for _, s := range l.servers() {
			if s.Suffrage != raft.Voter && string(s.ID) != l.cfg.Node {
				answers[s.ID] = l.askProgress(Voter{ID: string(s.ID), Addr: string(s.Address)})
			}
		}
		l.catchUps.setJoining(answers)
	}
}

// askProgress returns nil if the member does not answer soon.
func (l *Log) askProgress(member Voter) *Progress {
	ctx, cancel := context.WithTimeout(l.ctx, 4*l.cfg.Election)
	defer cancel()
	p, err := l.ProgressOf(ctx, member)
	if err != nil {
		return nil
	}
	return &p
}

// sending notes that a member is taking the snapshot at an index.
func (c *catchUps) sending(id raft.ServerID, index uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.members == nil {
		c.members = map[raft.ServerID]catchUp{}
	}
	c.members[id] = catchUp{index: index, advanced: time.Now()}
}

// sent notes a replication message. Up to unconfirmed entries before it may have to be sent again.
func (c *catchUps) sent(id raft.ServerID, req *raft.AppendEntriesRequest, unconfirmed uint64) {
	if req.PrevLogEntry == 0 { // a heartbeat
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	member, ok := c.members[id]
	switch {
	case !ok:
	case req.PrevLogEntry+uint64(len(req.Entries)) >= req.LeaderCommitIndex:
		delete(c.members, id)
	default:
		confirmed := req.PrevLogEntry - min(unconfirmed, req.PrevLogEntry)
		c.members[id] = catchUp{index: max(member.index, confirmed), advanced: time.Now()}
	}
}

// oldestNeeded returns the first entry that the log must keep, or MaxUint64. A full disk would stop the whole group, so
// it keeps none if space is low.
func (c *catchUps) oldestNeeded() uint64 {
	oldest := uint64(math.MaxUint64)
	if c.lowOnSpace != nil && c.lowOnSpace() {
		return oldest
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, member := range c.members {
		if time.Since(member.advanced) > catchUpPatience {
			delete(c.members, id)
		} else {
			oldest = min(oldest, member.index)
		}
	}
	for _, member := range c.joining {
		if member.index > 0 && time.Since(member.advanced) <= catchUpPatience {
			oldest = min(oldest, member.index)
		}
	}
	return oldest
}

// watchedReader reports how much each read has returned.
type watchedReader struct {
	io.Reader
	report func(n int)
}

// Read implements io.Reader.
func (r watchedReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	r.report(n)
	return n, err
}

// incomingCopy is the last snapshot that this node has begun to receive.
type incomingCopy struct {
	index          atomic.Uint64 // of its last entry
	size, received atomic.Int64
}

func (c *incomingCopy) begin(index uint64, size int64, data io.Reader) io.Reader {
	c.index.Store(index)
	c.received.Store(0)
	c.size.Store(size)
	return watchedReader{data, func(n int) { c.received.Add(int64(n)) }}
}

// Progress is how far a member has come since it started.
type Progress struct {
	Copied, Size int64  // bytes of the last snapshot that it was sent, if any
	Applied      uint64 // its last entry
	Behind       uint64 // entries that this node has applied, and it has not

	copyIndex uint64 // the last entry of that snapshot
}

// ProgressOf asks a member for its progress.
func (l *Log) ProgressOf(ctx context.Context, member Voter) (Progress, error) {
	var a answer
	switch {
	case member.ID == l.cfg.Node:
		a = l.answerProgress()
	case l.relay == nil:
		a.err = fabric.Unavailable
	default:
		a = l.relay.call(ctx, member.Addr, askProgress, nil)
	}
	if a.err != nil {
		return Progress{}, a.err
	}
	if len(a.result) < 24 {
		return Progress{}, fabric.Corrupt
	}
	return Progress{
		Copied: int64(binary.LittleEndian.Uint64(a.result)), Size: int64(binary.LittleEndian.Uint64(a.result[8:])),
		Applied: a.index, Behind: max(l.appliedIndex(), a.index) - a.index, copyIndex: binary.LittleEndian.Uint64(a.result[16:]),
	}, nil
}

func (l *Log) answerProgress() answer {
	result := binary.LittleEndian.AppendUint64(nil, uint64(l.inbox.copy.received.Load()))
	result = binary.LittleEndian.AppendUint64(result, uint64(l.inbox.copy.size.Load()))
	result = binary.LittleEndian.AppendUint64(result, l.inbox.copy.index.Load())
	return answer{index: l.appliedIndex(), result: result}
}
