package consensus

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/waits"
)

// Heartbeats are sent and answered without the disk, so a leader whose disk hangs would lead for ever and commit
// nothing. Such a node therefore acts as if it were partitioned from the others, until the disk answers.

// stallElections is how many times Config.Election a write may take. By default that leaves most of a lease for the failover.
const stallElections = 10

var errStalled = &fabric.Error{Op: "raft log", Code: fabric.Unavailable, Err: errors.New("this node's disk does not answer")}

// diskWatch knows whether the log's disk has stalled.
type diskWatch struct {
	writes  waits.Set
	stalled atomic.Bool

	mu       sync.Mutex
	member   context.Context // ends when the node withdraws, and is replaced when it is back
	withdraw context.CancelFunc
}

func newDiskWatch() *diskWatch {
	w := &diskWatch{}
	w.member, w.withdraw = context.WithCancel(context.Background())
	return w
}

func (w *diskWatch) beginWrite() waits.Wait { return w.writes.Begin("the disk") }

func (w *diskWatch) setWithdrawn(withdrawn bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if withdrawn {
		w.withdraw()
	} else if w.member.Err() != nil {
		w.member, w.withdraw = context.WithCancel(context.Background())
	}
}

// untilWithdrawn returns a context that ends when the disk has stalled and the node does not lead. Proposals must not fail
// any earlier, because a leader may still commit them in the same term.
func (w *diskWatch) untilWithdrawn() context.Context {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.member
}

// DiskWait returns how long the log's oldest write in progress has taken, or 0.
func (l *Log) DiskWait() time.Duration {
	if all := l.disk.writes.List(); len(all) > 0 {
		return all[0].Longest
	}
	return 0
}

// checkDisk decides whether the disk has stalled, and reports whether the node has withdrawn. If the others have no majority
// without this node, all that it can do is wait.
func (l *Log) checkDisk(logger hclogger) (withdrawn bool) {
	stalled := false
	if l.DiskWait() > stallElections*l.cfg.Election {
		voters, _ := l.Voters()
		stalled = len(voters) > 2
	}
	if was := l.disk.stalled.Swap(stalled); stalled && !was {
		logger.Error("a write of the log hangs; leaving the work to the other nodes until it returns", "group", l.cfg.Group)
	}
	withdrawn = stalled && !l.leads()
	l.disk.setWithdrawn(withdrawn)
	return withdrawn
}
