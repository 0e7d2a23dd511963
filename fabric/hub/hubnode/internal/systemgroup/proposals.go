package systemgroup

import (
	"bytes"
	"slices"
	"sync"
)

// proposals records the results of this node's commands as its replica applies them. A change of leader loses the answer
// to a proposal, but the command still reaches the replica if it was committed. The zero value is ready to use.
type proposals struct {
	mu      sync.Mutex
	pending []*proposal
}

// proposal is an encoded command. The proposer's time in it tells it from the same command of another node.
type proposal struct {
	cmd       []byte
	result    []byte // nil until it is applied
	ambiguous bool   // an equal command was pending too, so the result may be that one's
}

func (ps *proposals) add(cmd []byte) *proposal {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	p := &proposal{cmd: cmd}
	for _, other := range ps.pending {
		if bytes.Equal(other.cmd, cmd) {
			p.ambiguous, other.ambiguous = true, true
		}
	}
	ps.pending = append(ps.pending, p)
	return p
}

func (ps *proposals) remove(p *proposal) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.pending = slices.DeleteFunc(ps.pending, func(other *proposal) bool { return other == p })
}

// applied records the first result of a pending command.
func (ps *proposals) applied(cmd, result []byte) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, p := range ps.pending {
		if p.result == nil && bytes.Equal(p.cmd, cmd) {
			p.result = result
		}
	}
}

// result returns the result of p, if the replica is known to have applied it.
func (ps *proposals) result(p *proposal) (_ []byte, ok bool) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return p.result, p.result != nil && !p.ambiguous
}
