package accesslog

import (
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"sync"

	"github.com/spokefs/spokefs/storage/disk"
)

// SpoolDir is the directory of unsent batches, inside that of the namespace. It is made when it is first needed.
const SpoolDir = "access"

// maxUnsaved bounds the bytes of batches that are kept in memory because the disk refused them.
const maxUnsaved = 16 << 20

// spool is the queue of unsent batches. Each is a file, whose name is its number.
type spool struct {
	parent disk.Dir
	limit  int64

	mu      sync.Mutex // guards the fields below
	dir     disk.Dir   // nil until it exists
	queue   []spooled
	next    uint64
	bytes   int64
	unsaved int64
}

type spooled struct {
	name    string
	size    int64
	unsaved []byte // the batch, if it is not on disk
}

// openSpool finds the batches that an earlier process has left.
func openSpool(parent disk.Dir, limit int64) (*spool, error) {
	s := &spool{parent: parent, limit: limit}
	_, err := parent.Stat(SpoolDir)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if s.dir, err = parent.Dir(SpoolDir); err != nil {
		return nil, err
	}
	files, err := s.dir.List()
	for _, f := range files {
		if n, bad := strconv.ParseUint(f.Name, 16, 64); bad == nil { // an unfinished file is replaced by the next one
			s.queue = append(s.queue, spooled{name: f.Name, size: f.Size})
			s.next = n + 1
			s.bytes += f.Size
		}
	}
	return s, err
}

// push appends a batch, unless there is no room. force ignores the limit on the disk space.
func (s *spool) push(batch []byte, force bool) (kept bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	item := spooled{name: fmt.Sprintf("%016x", s.next), size: int64(len(batch))}
	if s.bytes+item.size > s.limit && !force {
		return false
	}
	if s.saveLocked(item.name, batch) != nil {
		if s.unsaved+item.size > maxUnsaved {
			return false
		}
		item.unsaved, s.unsaved = batch, s.unsaved+item.size
	}
	s.queue, s.next, s.bytes = append(s.queue, item), s.next+1, s.bytes+item.size
	return true
}

func (s *spool) saveLocked(name string, batch []byte) error {
	if s.dir == nil {
		dir, err := s.parent.Dir(SpoolDir)
		if err != nil {
			return err
		}
		s.dir = dir
	}
	err := disk.WriteFile(s.dir, name, batch)
	if err != nil {
		s.dir.Remove(name + ".new") // it may not exist
	}
	return err
}

// first returns the oldest batch. ok is false if there is none.
func (s *spool) first() (batch []byte, ok bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.queue) == 0 {
		return nil, false, nil
	}
	if batch = s.queue[0].unsaved; batch == nil {
		batch, err = disk.ReadFile(s.dir, s.queue[0].name)
	}
	return batch, true, err
}

// pop removes the oldest batch. If its file stays, a later process sends it again, which is harmless.
func (s *spool) pop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	item := s.queue[0]
	if item.unsaved == nil {
		s.dir.Remove(item.name)
	}
	s.queue[0] = spooled{}
	s.queue, s.bytes, s.unsaved = s.queue[1:], s.bytes-item.size, s.unsaved-int64(len(item.unsaved))
}
