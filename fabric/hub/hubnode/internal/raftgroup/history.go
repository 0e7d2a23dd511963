package raftgroup

import (
	"context"
	"iter"

	"github.com/spokefs/spokefs/fabric/hub/consensus"
)

// LogReader is a Log whose entries can be read back.
type LogReader interface {
	Newest() (consensus.EntryID, error)
	Since(after consensus.EntryID) iter.Seq2[consensus.Entry, error]
	Lacks(consensus.EntryID) (bool, error)
}

// HasLost reports whether the group's log lacks an entry that was committed before the call.
func (g *Group) HasLost(ctx context.Context, id consensus.EntryID) (bool, error) {
	log, ok := g.Log.(LogReader)
	if !ok {
		return false, nil
	}
	if lacks, err := log.Lacks(id); !lacks {
		return false, err
	}
	if err := g.Sync(ctx); err != nil { // this node may only lag
		return false, err
	}
	return log.Lacks(id)
}
