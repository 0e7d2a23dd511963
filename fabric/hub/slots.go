package hub

import (
	"sync"

	"github.com/spokefs/spokefs/fabric/namespace"
)

// slots keeps the commands of a slot in order of seq.
type slots struct {
	mu      sync.Mutex // guards running; nothing is called under it
	running map[uint16][]*turn
}

// turn is one command in progress in a slot.
type turn struct {
	seq  uint32
	done chan struct{}
}

// enter takes a place in a slot. before is the nearest earlier command in progress, or nil.
func (s *slots) enter(slot uint16, seq uint32) (mine *turn, leave func(), ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.running[slot]) >= namespace.SlotSeqs {
		return nil, nil, false
	}
	t := &turn{seq: seq, done: make(chan struct{})}
	s.running[slot] = append(s.running[slot], t)
	return t, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		list := s.running[slot]
		for i, x := range list {
			if x == t {
				list[i] = list[len(list)-1]
				list = list[:len(list)-1]
				break
			}
		}
		if len(list) == 0 {
			delete(s.running, slot)
		} else {
			s.running[slot] = list
		}
		close(t.done)
	}, true
}

// before is the nearest earlier command of t's slot that is in progress, or nil.
func (s *slots) before(slot uint16, t *turn) *turn {
	s.mu.Lock()
	defer s.mu.Unlock()
	var best *turn
	for _, x := range s.running[slot] {
		if x.seq < t.seq && (best == nil || x.seq > best.seq) {
			best = x
		}
	}
	return best
}
