package consensus

import (
	"context"
	"encoding/binary"
	"sync"
	"time"

	"github.com/zeebo/blake3"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// Limits of comparisons.
const (
	maxStops = 64
	stopTime = time.Minute // how long a stop outlasts the last question about it
)

// stops are the indexes at which this node takes a view of its state for a comparison. Taking a view costs the log no
// time, and the digest is computed on another goroutine.
type stops struct {
	machine Machine
	running sync.WaitGroup

	mu      sync.Mutex // guards the fields below
	begun   uint64     // the last entry that has been given to the machine, or is about to be
	byIndex map[uint64]*stop
	closed  bool
}

// stop is the state before the entry with an index.
type stop struct {
	index  uint64
	ctx    context.Context
	cancel context.CancelFunc
	expiry *time.Timer
	wanted func() // starts the digest
	asked  chan struct{}

	done   chan struct{} // closed when the fields below are set
	digest []byte
	err    error
}

// add plans a stop. It fails with Stale if the machine has passed the index.
func (s *stops) add(index uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case index <= max(s.begun, s.machine.Applied()):
		return fabric.Stale
	case s.byIndex[index] != nil:
		return nil
	case s.closed || len(s.byIndex) >= maxStops:
		return fabric.Unavailable
	}
	p := &stop{index: index, asked: make(chan struct{}), done: make(chan struct{})}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.wanted = sync.OnceFunc(func() { close(p.asked) })
	p.expiry = time.AfterFunc(stopTime, func() { s.remove(p) })
	if s.byIndex == nil {
		s.byIndex = map[uint64]*stop{}
	}
	s.byIndex[index] = p
	return nil
}

func (s *stops) remove(p *stop) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p.cancel()
	if s.byIndex[p.index] == p {
		delete(s.byIndex, p.index)
	}
}

func (s *stops) find(index uint64) *stop {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.byIndex[index]
}

// begin announces that the entries up to last will be applied. It returns the stops that are due among them.
func (s *stops) begin(last uint64) (due []*stop) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for index, p := range s.byIndex {
		if s.begun < index && index <= last {
			due = append(due, p)
		}
	}
	s.begun = max(s.begun, last)
	return due
}

// take takes the view of a stop, between two calls of the machine's Apply.
func (s *stops) take(p *stop) {
	if s.machine.Applied() >= p.index { // a snapshot has taken the state past it
		s.remove(p)
		return
	}
	v, release := s.machine.View()
	s.running.Go(func() {
		defer release()
		select {
		case <-p.asked:
			p.digest, p.err = digestOf(p.ctx, v)
			close(p.done)
		case <-p.ctx.Done():
		}
	})
}

// digest returns the digest at a stop, or nil if it is not ready when ctx ends.
func (s *stops) digest(ctx context.Context, index uint64) ([]byte, error) {
	p := s.find(index)
	if p == nil {
		return nil, fabric.NotExist
	}
	p.expiry.Reset(stopTime)
	p.wanted()
	select {
	case <-p.done:
		return p.digest, p.err
	case <-p.ctx.Done():
		return nil, fabric.NotExist
	case <-ctx.Done():
		return nil, nil
	}
}

// clear ends all stops, whose views would make a restore or a shutdown wait.
func (s *stops) clear() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.byIndex {
		p.expiry.Stop()
		p.cancel()
	}
	clear(s.byIndex)
}

// close returns once all views are released. Nothing may be applied afterwards.
func (s *stops) close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.clear()
	s.running.Wait()
}

// digestOf reads all records of a view; see docs/internals/protocols/hubs.md.
func digestOf(ctx context.Context, v kv.View) (digest []byte, err error) {
	defer func() {
		if recover() != nil { // a view panics on a damaged file
			err = fabric.Corrupt
		}
	}()
	h := blake3.New()
	var lengths [8]byte
	for key, value := range v.Scan(nil, nil) {
		if ctx.Err() != nil {
			return nil, fabric.NotExist
		}
		binary.LittleEndian.PutUint32(lengths[:], uint32(len(key)))
		binary.LittleEndian.PutUint32(lengths[4:], uint32(len(value)))
		h.Write(lengths[:])
		h.Write(key)
		h.Write(value)
	}
	return h.Sum(nil), nil
}
