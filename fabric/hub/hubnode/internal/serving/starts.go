package serving

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/storage/disk"
)

// After a rollback the log grows again with different entries under the same indexes and terms. So a hub of one node gives each
// of its starts an ID.

// Start is one start of a namespace at a hub with one node. The wire and the data directory call it a run.
type Start struct {
	ID    uint64 `json:"id"`
	First uint64 `json:"first"` // index of its first command
}

// maxStarts is how many starts are remembered.
const maxStarts = 512

// RecordStart records a start in a namespace's directory and returns all that are remembered, oldest first.
func RecordStart(dir disk.Dir, this Start) (starts []Start, err error) {
	p, err := disk.ReadFile(dir, "runs")
	if err == nil && len(p) > 0 {
		err = json.Unmarshal(p, &starts)
	}
	if err != nil {
		return nil, fmt.Errorf("read runs: %w", err)
	}
	starts = append(starts[max(len(starts)+1-maxStarts, 0):], this)
	if p, err = json.Marshal(starts); err != nil {
		return nil, err
	}
	return starts, disk.WriteFile(dir, "runs", p)
}

// IsBehind reports whether a log that is at now, after those starts, lacks something that a spoke has seen.
func IsBehind(now, seen wire.Position, starts []Start) bool {
	switch {
	case seen.History != now.History: // the spoke learns of the new history by itself
		return false
	case seen.Index > now.Index:
		return true
	case seen.Run == 0 || len(starts) == 0 || seen.Index < starts[0].First:
		return false
	}
	i := slices.IndexFunc(starts, func(r Start) bool { return r.ID == seen.Run })
	return i < 0 || i+1 < len(starts) && seen.Index >= starts[i+1].First
}

// Position returns how far the namespace's log has come.
func (s *Namespace) Position() wire.Position {
	v, done := s.State.View()
	info, _ := namespace.GetInfo(v)
	done()
	p := wire.Position{History: info.History, Index: s.State.Applied()}
	if len(s.Starts) > 0 {
		p.Run = s.Starts[len(s.Starts)-1].ID
	}
	return p
}
