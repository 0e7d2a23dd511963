package cache

import (
	"container/list"

	"github.com/spokefs/spokefs/storage"
)

const (
	// maxFinished is how many bytes stay in memory after they have been read. It is small so that buffers are reused soon.
	maxFinished = 16 << 20
	// memoryOverhead is about what a blob in memory costs beside its buffer, in bytes.
	memoryOverhead = 640
	// memoryChecks is how many calls of Pool.Check an unused blob outlasts in memory.
	memoryChecks = 12
)

// memoryTier holds fetched chunks that are not on a disk or not in its page cache, within Config.Memory. Pool.mu guards it.
type memoryTier struct {
	limit  int64
	queues [stages]memoryQueue
	checks int // calls of Pool.Check
}

// stage says how much a blob in memory is still needed.
type stage int

const (
	finished stage = iota // it has been read to its end
	idle                  // it may still be read, but gives way to a new blob
	awaited               // it leaves only for the disk
	stages
)

// memoryQueue has the blobs of one stage, the least recently used first.
type memoryQueue struct {
	list.List
	bytes int64
}

// memoryBlob is a flight that has ended in memory. The tier counts as one of its readers, and so keeps its buffer.
type memoryBlob struct {
	*flight
	store *Store
	kind  storage.Kind
	cost  int64

	read     int  // bytes
	ahead    bool // no reader had asked for it
	fresh    bool // whoever fetched it has neither read it nor given it up
	required bool // it must reach the disk
	written  bool // it is on a disk too, and the index counts its use

	stage   stage
	place   *list.Element // in its stage's queue; nil once it has left
	spill   *list.Element // in Store.spills, or nil
	touched int           // memoryTier.checks at its last use
}

func (m *memoryBlob) unread() bool { return m.ahead && m.read == 0 }

func (m *memoryBlob) dueStage() stage {
	wanted := m.fresh || m.required || m.score > 0
	switch {
	case wanted && !m.written:
		return awaited
	case m.read < int(m.ref.Len) || m.spill != nil:
		return idle
	}
	return finished
}

func (t *memoryTier) bytes() int64 {
	return t.queues[finished].bytes + t.queues[idle].bytes + t.queues[awaited].bytes
}

// oldest returns nil if no blob is at that stage.
func (t *memoryTier) oldest(at stage) *memoryBlob {
	if e := t.queues[at].Front(); e != nil {
		return e.Value.(*memoryBlob)
	}
	return nil
}

// add takes a blob, unless the awaited ones leave no room for it.
func (t *memoryTier) add(m *memoryBlob) bool {
	if t.queues[awaited].bytes+m.cost > t.limit {
		return false
	}
	for at := range awaited {
		for t.bytes()+m.cost > t.limit && t.queues[at].Len() > 0 {
			t.drop(t.oldest(at))
		}
	}
	m.readers++
	m.store.inMemory[m.ref] = m
	t.touch(m)
	return true
}

// touch follows each use or change of a blob.
func (t *memoryTier) touch(m *memoryBlob) {
	m.touched = t.checks
	if m.place != nil && m.stage == m.dueStage() {
		t.queues[m.stage].MoveToBack(m.place)
		return
	}
	t.unqueue(m)
	m.stage = m.dueStage()
	m.place = t.queues[m.stage].PushBack(m)
	t.queues[m.stage].bytes += m.cost
	for t.queues[finished].bytes > maxFinished {
		t.drop(t.oldest(finished))
	}
}

func (t *memoryTier) unqueue(m *memoryBlob) {
	if m.place != nil {
		t.queues[m.stage].Remove(m.place)
		t.queues[m.stage].bytes -= m.cost
		m.place = nil
	}
}

// drop removes a blob, if it has not left already.
func (t *memoryTier) drop(m *memoryBlob) {
	if m.place == nil {
		return
	}
	t.unqueue(m)
	if m.spill != nil {
		m.store.spills.Remove(m.spill)
	}
	delete(m.store.inMemory, m.ref)
	m.leaveLocked()
}

// expire frees the memory of blobs that have long been unused. Those that are still awaited go to the disk.
func (t *memoryTier) expire() {
	t.checks++
	for at := range stages {
		for m := t.oldest(at); m != nil && t.checks-m.touched > memoryChecks; m = t.oldest(at) {
			if at == awaited || m.spill != nil {
				m.store.spillLocked(m)
			} else {
				t.drop(m)
			}
		}
	}
}

// readMemoryLocked is Store.read for a blob in memory. It releases the lock while it copies.
func (s *Store) readMemoryLocked(m *memoryBlob, dst []byte, off int64, use bool) {
	m.readers++
	if use {
		s.useMemoryLocked(m, len(dst))
	}
	s.pool.mu.Unlock()
	copy(dst, m.raw[off:])
	s.pool.mu.Lock()
	m.leaveLocked()
}

func (s *Store) useMemoryLocked(m *memoryBlob, n int) {
	if m.unread() {
		s.warmedUsed.Add(1)
	}
	if !m.written {
		s.cycle.read(s.space.key(&m.ref), n)
	} else if id, ok := s.findLocked(m.ref); ok {
		s.useLocked(id, n)
	}
	m.read += n
	m.fresh = false
	s.pool.memory.touch(m)
}
