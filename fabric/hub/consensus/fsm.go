package consensus

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

// fsm feeds a Machine. raft calls it from one goroutine.
type fsm struct {
	machine Machine
	stops   stops

	// applyTogether reuses these buffers.
	cmds    [][]byte
	indexes []uint64 // for each command, the index of its entry
	counts  []int    // for each entry, the number of its commands

	mu   sync.Mutex    // guards the fields below
	seen uint64        // index of the last entry received, with or without commands
	more chan struct{} // closed and replaced when seen grows
}

func newFSM(m Machine) *fsm {
	return &fsm{machine: m, stops: stops{machine: m}, more: make(chan struct{})}
}

// ApplyBatch implements raft.BatchingFSM. It applies the entries together, unless a comparison of the replicas needs a view of
// the state between two of them (stops.go).
func (f *fsm) ApplyBatch(entries []*raft.Log) []any {
	if len(entries) == 0 {
		return nil
	}
	due := f.stops.begin(entries[len(entries)-1].Index)
	if len(due) == 0 {
		return f.applyTogether(entries)
	}
	slices.SortFunc(due, func(a, b *stop) int { return cmp.Compare(a.index, b.index) })
	var out []any
	for _, p := range due {
		n := slices.IndexFunc(entries, func(e *raft.Log) bool { return e.Index >= p.index })
		out = append(out, f.applyTogether(entries[:n])...)
		entries = entries[n:]
		f.stops.take(p)
	}
	return append(out, f.applyTogether(entries)...)
}

// applyTogether applies the commands of all entries as one batch of the machine. An entry that does not decode means
// that the log is damaged. Continuing would make the replicas diverge, so it stops the process.
func (f *fsm) applyTogether(entries []*raft.Log) []any {
	f.indexes, f.cmds, f.counts = f.indexes[:0], f.cmds[:0], f.counts[:0]
	for _, e := range entries {
		before := len(f.cmds)
		if e.Type == raft.LogCommand {
			var err error
			if f.cmds, err = decodeEntry(e.Data, f.cmds); err != nil {
				panic(fmt.Sprintf("consensus: entry %d of the raft log: %v", e.Index, err))
			}
		}
		n := len(f.cmds) - before
		for range n {
			f.indexes = append(f.indexes, e.Index)
		}
		f.counts = append(f.counts, n)
	}
	results := make([][]byte, 0)
	if len(f.cmds) > 0 {
		results = f.machine.Apply(f.indexes, f.cmds)
	}
	out := make([]any, len(entries))
	for i, n := range f.counts {
		out[i], results = results[:n:n], results[n:]
	}
	if len(entries) > 0 {
		f.reached(entries[len(entries)-1].Index)
	}
	return out
}

// Apply implements raft.FSM.
func (f *fsm) Apply(e *raft.Log) any { return f.ApplyBatch([]*raft.Log{e})[0] }

func (f *fsm) reached(index uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if index > f.seen {
		f.seen = index
		close(f.more)
		f.more = make(chan struct{})
	}
}

func (f *fsm) last() (seen uint64, more <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.seen, f.more
}

// await returns once the entry of that index has been applied here.
func (f *fsm) await(ctx context.Context, index uint64) error {
	for {
		seen, more := f.last()
		if seen >= index {
			return nil
		}
		select {
		case <-more:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// snapshot is what Raft's snapshot store holds: a reference to a checkpoint of the machine.
type snapshot struct {
	Version    int    `json:"version"`
	Checkpoint string `json:"checkpoint"`
	Applied    uint64 `json:"applied"` // the machine's index
	Seen       uint64 `json:"seen"`    // the log's index, which also counts entries without commands
}

// checkpointPrefix begins the names of the checkpoints that are this package's.
const checkpointPrefix = "checkpoint-"

// Snapshot implements raft.FSM. Apply does not run meanwhile; a checkpoint takes milliseconds.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	seen, _ := f.last()
	s := &snapshot{Version: 1, Applied: f.machine.Applied(), Seen: seen}
	s.Checkpoint = fmt.Sprintf(checkpointPrefix+"%016x", s.Applied)
	return s, f.machine.Checkpoint(s.Checkpoint)
}

// Persist implements raft.FSMSnapshot.
func (s *snapshot) Persist(sink raft.SnapshotSink) error {
	if err := json.NewEncoder(sink).Encode(s); err != nil {
		sink.Cancel()
		return err
	}
	return sink.Close()
}

// Release implements raft.FSMSnapshot.
func (s *snapshot) Release() {}

// Restore implements raft.FSM. The checkpoint is already local, because the snapshot store imports one that comes from
// another node.
func (f *fsm) Restore(r io.ReadCloser) error {
	defer r.Close()
	s, _, err := readSnapshot(r)
	if err != nil {
		return err
	}
	f.stops.clear()
	if err := f.machine.Restore(s.Checkpoint); err != nil {
		return err
	}
	f.reached(max(s.Applied, s.Seen))
	return nil
}
