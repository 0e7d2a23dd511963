package hub

import (
	"math"
	"sync"

	"github.com/spokefs/spokefs/fabric/namespace"
)

// slots orders the commands of each slot by sequence number.
type slots struct {
	mu      sync.Mutex                // guards running; nothing is called under it
	running map[uint16][]*slotCommand // by slot, in any order
}

// slotCommand is one command in progress.
type slotCommand struct {
	seq  uint32
	done chan struct{} // closed when it leaves the slot
}

// enter registers a command in a slot. ok is false if the slot is full.
func (s *slots) enter(slot uint16, seq uint32) (mine *slotCommand, leave func(), ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.running[slot]) >= namespace.SlotSeqs {
		return nil, nil, false
	}
	t := &slotCommand{seq: seq, done: make(chan struct{})}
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

// before returns the nearest earlier command in progress in t's slot, or nil.
func (s *slots) before(slot uint16, t *slotCommand) *slotCommand {
	s.mu.Lock()
	defer s.mu.Unlock()
	var best *slotCommand
	for _, x := range s.running[slot] {
		isNearer := best == nil || x.seq > best.seq
		if x.seq < t.seq && isNearer {
			best = x
		}
	}
	return best
}

// lastSeq is the sequence number at which a session is retired, so that its node opens another before the numbers wrap.
// The node cannot use up the remaining numbers before its lease ends.
const lastSeq = math.MaxUint32 - 1<<24
