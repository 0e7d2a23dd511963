package consensus

import (
	"errors"
	"fmt"
	"iter"

	"github.com/hashicorp/raft"
)

// ErrGap means that a log does not have an entry: it was truncated, or it is the log of another history.
var ErrGap = errors.New("the log does not continue from there")

// EntryID identifies an entry at every node. A log that was rolled back uses indexes and terms again, but not times.
type EntryID struct {
	Index    uint64 `json:"index"`
	Appended int64  `json:"appended,string"` // nanoseconds since 1970, by the leader's clock
}

// Entry is a committed entry, which need not have commands.
type Entry struct {
	EntryID
	Commands [][]byte
}

// Newest returns the last entry that this node has applied. It needs a Barrier since the node started.
func (l *Log) Newest() (EntryID, error) {
	e, err := l.entry(l.appliedIndex())
	return e.EntryID, err
}

// appliedIndex is never behind a view of the machine, which shows a batch a moment before the fsm has counted it.
func (l *Log) appliedIndex() uint64 {
	seen, _ := l.fsm.last()
	return max(seen, l.fsm.machine.Applied())
}

// Since yields the entries after one, as far as this node has applied them, or ErrGap.
func (l *Log) Since(after EntryID) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		first, err := l.entry(after.Index)
		if err == nil && first.EntryID != after {
			err = fmt.Errorf("entry %d is another: %w", after.Index, ErrGap)
		}
		if err != nil {
			yield(Entry{}, err)
			return
		}
		for index := after.Index + 1; index <= l.appliedIndex(); index++ {
			e, err := l.entry(index)
			if !yield(e, err) || err != nil {
				return
			}
		}
	}
}

// Lacks reports whether this node has not applied an entry, or has applied another in its place. A truncated entry is
// assumed to have been the same.
func (l *Log) Lacks(id EntryID) (bool, error) {
	if id.Index > l.appliedIndex() {
		return true, nil
	}
	e, err := l.entry(id.Index)
	if id.Index == 0 || errors.Is(err, ErrGap) {
		return false, nil
	}
	return err == nil && e.EntryID != id, err
}

func (l *Log) entry(index uint64) (e Entry, _ error) {
	var stored raft.Log
	err := l.wal.GetLog(index, &stored)
	if errors.Is(err, raft.ErrLogNotFound) {
		err = ErrGap
	}
	if err == nil && stored.Type == raft.LogCommand {
		e.Commands, err = decodeEntry(stored.Data, nil)
	}
	if err != nil {
		return e, fmt.Errorf("entry %d: %w", index, err)
	}
	e.EntryID = EntryID{index, stored.AppendedAt.UnixNano()}
	return e, nil
}
