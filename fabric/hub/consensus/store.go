package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
)

// durable is raft's store for entries, terms and votes. It makes a failed write to the log end the process, and times
// the writes.
type durable struct {
	*wal.WAL
	fatal    func(error)
	disk     *diskWatch
	catchUps *catchUps

	voteTerm uint64        // of the vote that raft's main loop is storing
	term     atomic.Uint64 // the last that raft has begun to store
}

// The keys under which raft stores its term and its last vote.
var (
	termKey          = []byte("CurrentTerm")
	voteTermKey      = []byte("LastVoteTerm")
	voteCandidateKey = []byte("LastVoteCand")
)

// raiseTerm makes the stored term at least so high. A node may always skip terms.
func (d *durable) raiseTerm(term uint64) error {
	stored, err := d.GetUint64(termKey)
	if err != nil || stored >= term {
		return err
	}
	return d.SetUint64(termKey, term)
}

// SetUint64 implements raft.StableStore. The term of a vote waits for the candidate, which raft stores next. Otherwise
// a crash in between would turn the previous vote into one of this term, whatever that candidate's log lacks
// (https://github.com/hashicorp/raft/issues/661).
func (d *durable) SetUint64(key []byte, value uint64) error {
	if bytes.Equal(key, voteTermKey) {
		d.voteTerm = value
		return nil
	}
	if bytes.Equal(key, termKey) {
		d.term.Store(value)
	}
	defer d.disk.beginWrite().End()
	return d.WAL.SetUint64(key, value)
}

var errDeposed = errors.New("a later term has begun")

// maySend says why a leader must not send a message that it has read from this log. In a later term, its successor may have
// replaced entries between two of those reads, and a member that has not seen that term would accept the mixture
// (https://github.com/hashicorp/raft/pull/783).
func (d *durable) maySend(term uint64) error {
	switch {
	case d.disk.stalled.Load():
		return errStalled
	case d.term.Load() > term:
		return errDeposed
	}
	return nil
}

// Set implements raft.StableStore.
func (d *durable) Set(key, value []byte) error {
	defer d.disk.beginWrite().End()
	err := d.WAL.Set(key, value)
	if err != nil || !bytes.Equal(key, voteCandidateKey) {
		return err
	}
	return d.WAL.SetUint64(voteTermKey, d.voteTerm)
}

// StoreLog implements raft.LogStore.
func (d *durable) StoreLog(e *raft.Log) error { return d.StoreLogs([]*raft.Log{e}) }

// StoreLogs implements raft.LogStore.
func (d *durable) StoreLogs(e []*raft.Log) error {
	defer d.disk.beginWrite().End()
	err := d.WAL.StoreLogs(e)
	if err != nil && !errors.Is(err, wal.ErrClosed) {
		d.fatal(fmt.Errorf("raft log: %w", err))
	}
	return err
}

// DeleteRange implements raft.LogStore. Truncating the log's beginning spares what members need to catch up.
func (d *durable) DeleteRange(first, last uint64) error {
	end, err := d.LastIndex()
	if err != nil {
		return err
	}
	if last < end {
		last = min(last, d.catchUps.oldestNeeded()-1)
	}
	if last < first {
		return nil
	}
	return d.WAL.DeleteRange(first, last)
}

// dropIfReplaced empties a log that does not lead up to the newest snapshot. raft does that only after it has restored
// the leader's snapshot, and a crash in between would leave a log to which no entry can be appended.
func (d *durable) dropIfReplaced(snaps raft.SnapshotStore) error {
	all, err := snaps.List()
	if err != nil || len(all) == 0 {
		return err
	}
	newest := all[0]
	first, err := d.FirstIndex()
	if err != nil || first == 0 || first > newest.Index {
		return err
	}
	last, err := d.LastIndex()
	if err != nil {
		return err
	}
	if last >= newest.Index {
		var same raft.Log
		err := d.GetLog(newest.Index, &same)
		if err != nil || same.Term == newest.Term {
			return err
		}
	}
	return d.DeleteRange(first, last)
}
