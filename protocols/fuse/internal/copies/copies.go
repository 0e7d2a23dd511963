// Package copies keeps whole copies of large files on a local disk, for a kernel to read without asking the mount.
//
// A copy is filled with the bytes that clients read anyway, and is used once it is complete. It stands for one version
// of a file. Copies do not outlast the mount.
package copies

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"time"
)

const (
	// MinSize is the smallest file that is copied. Smaller ones cost more in requests than in bytes.
	MinSize = 8 << 20
	// keepFor is how long after its last use a copy may not be replaced. Otherwise a data set beyond the limit would be
	// copied in every epoch and never read.
	keepFor = time.Hour
	page    = 4096
)

// ErrNoRoom means that the disk has no room for a copy.
var ErrNoRoom = errors.New("no room for a copy of the file")

// Version identifies a file's content.
type Version struct {
	Size, Mtime, Ctime int64
	Iver               uint64
}

// Set is the copies of one mount. It is safe for concurrent use.
type Set struct {
	dir   string
	limit int64
	now   func() time.Time

	writing sync.RWMutex // held for reading while a copy is written, and taken before mu

	mu     sync.Mutex // guards the fields below, and those of the copies
	byNode map[uint64]*Copy
	bytes  int64
	next   uint64 // names the files
}

// Copy is the local copy of one file.
type Copy struct {
	set  *Set
	node uint64
	path string

	version  Version
	file     *os.File // nil while nobody uses it
	users    int
	lastUsed time.Time
	filled   []uint64 // one bit per page
	missing  int64    // pages
	erasures int      // how often it was emptied
}

// New makes a directory for copies of at most limit bytes in all, below parent.
func New(parent string, limit int64, now func() time.Time) (*Set, error) {
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(parent, "")
	return &Set{dir: dir, limit: limit, now: now, byNode: map[uint64]*Copy{}}, err
}

// Close removes the copies. The kernel can go on reading those that are open.
func (s *Set) Close() error { return os.RemoveAll(s.dir) }

// Erase removes the copies that are not in use, and empties the others, also for a kernel that has them open.
func (s *Set) Erase() error {
	var dead []*Copy
	defer func() { remove(dead) }()
	s.writing.Lock()
	defer s.writing.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	var errs []error
	for _, c := range s.byNode {
		if c.users == 0 {
			dead = append(dead, s.forgetLocked(c))
			continue
		}
		s.bytes -= c.version.Size
		c.version = Version{}
		c.erasures++
		errs = append(errs, c.file.Truncate(0))
	}
	return errors.Join(errs...)
}

// Use returns the copy of a version, which may be new and empty, and must be released. It returns nil if the file is
// too small, there is no room, or a copy of another version is in use.
func (s *Set) Use(node uint64, v Version) (*Copy, error) {
	var dead []*Copy
	defer func() { remove(dead) }()
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.byNode[node]
	if c != nil && c.version != v {
		if c.users > 0 {
			return nil, nil
		}
		dead, c = append(dead, s.forgetLocked(c)), nil
	}
	flags := os.O_RDWR
	if c == nil {
		if v.Size < MinSize || !s.makeRoomLocked(v.Size, keepFor, &dead) {
			return nil, nil
		}
		s.next++
		pages := (v.Size + page - 1) / page
		c = &Copy{
			set: s, node: node, path: filepath.Join(s.dir, strconv.FormatUint(s.next, 10)),
			version: v, filled: make([]uint64, (pages+63)/64), missing: pages,
		}
		s.byNode[node], s.bytes, flags = c, s.bytes+v.Size, flags|os.O_CREATE|os.O_EXCL
	}
	if c.file == nil {
		f, err := os.OpenFile(c.path, flags, 0o600)
		if err != nil {
			dead = append(dead, s.forgetLocked(c))
			if errors.Is(err, fs.ErrNotExist) { // somebody has cleaned the disk; the next open starts over
				err = nil
			}
			return nil, err
		}
		c.file = f
	}
	c.users++
	return c, nil
}

// makeRoomLocked forgets copies that have been unused for a time until n more bytes fit, and reports whether they do.
func (s *Set) makeRoomLocked(n int64, unused time.Duration, dead *[]*Copy) bool {
	if n > s.limit {
		return false
	}
	now := s.now()
	for _, c := range s.byNode {
		if s.bytes+n <= s.limit {
			break
		}
		if c.users == 0 && now.Sub(c.lastUsed) >= unused {
			*dead = append(*dead, s.forgetLocked(c))
		}
	}
	return s.bytes+n <= s.limit
}

func (s *Set) forgetLocked(c *Copy) *Copy {
	delete(s.byNode, c.node)
	s.bytes -= c.version.Size
	return c
}

func remove(dead []*Copy) {
	for _, c := range dead {
		os.Remove(c.path) // Close removes what is left
	}
}

// Release ends one use.
func (c *Copy) Release() {
	var dead []*Copy
	defer func() { remove(dead) }()
	s := c.set
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.users, c.lastUsed = c.users-1, s.now(); c.users == 0 {
		c.file.Close()
		c.file = nil
		if s.bytes > s.limit { // see Rewrite
			dead = append(dead, s.forgetLocked(c))
		}
	}
}

// File returns the copy's file, which is open while it is in use.
func (c *Copy) File() *os.File { return c.file }

// Holds reports whether the copy has all of a version.
func (c *Copy) Holds(v Version) bool {
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	return c.missing == 0 && c.version == v
}

// Fill stores bytes that were read from the file at off. They may be of a later version than the copy's. Then no open
// will ask for the copy's version again, so they do no harm.
func (c *Copy) Fill(p []byte, off int64) {
	c.set.writing.RLock()
	defer c.set.writing.RUnlock()
	c.set.mu.Lock()
	size, complete := c.version.Size, c.missing == 0
	c.set.mu.Unlock()
	end := off + int64(len(p))
	if complete || end > size {
		return
	}
	if _, err := c.file.WriteAt(p, off); err != nil {
		return // the copy stays incomplete, and so unused
	}
	if end == size {
		end += page - 1
	}
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	for i := (off + page - 1) / page; i < end/page; i++ {
		if bit := uint64(1) << (i % 64); c.filled[i/64]&bit == 0 {
			c.filled[i/64] |= bit
			c.missing--
		}
	}
}

// Rewrite replaces the content of a complete copy in place, for those who have it open too. A copy that has grown takes
// the room of unused ones, and may exceed the limit for as long as it is in use. If Rewrite fails, the copy holds no
// version. Calls must not overlap.
func (c *Copy) Rewrite(v Version, read func(p []byte, off int64) (int, error)) error {
	s := c.set
	var dead []*Copy
	s.mu.Lock()
	s.makeRoomLocked(v.Size-c.version.Size, 0, &dead)
	s.bytes += v.Size - c.version.Size
	c.version = Version{Size: v.Size}
	erasures := c.erasures
	s.mu.Unlock()
	remove(dead)
	buf := make([]byte, 1<<20)
	for off := int64(0); off < v.Size; off += int64(len(buf)) {
		n, err := read(buf[:min(int64(len(buf)), v.Size-off)], off)
		if err != nil {
			return err
		}
		err = c.unlessErased(erasures, func() error {
			_, err := c.file.WriteAt(buf[:n], off)
			return err
		})
		if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
			return ErrNoRoom
		} else if err != nil {
			return err
		}
	}
	return c.unlessErased(erasures, func() error {
		if err := c.file.Truncate(v.Size); err != nil {
			return err
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		c.version = v
		return nil
	})
}

// unlessErased changes the copy's file, unless that would bring back what Erase has removed.
func (c *Copy) unlessErased(erasures int, change func() error) error {
	c.set.writing.RLock()
	defer c.set.writing.RUnlock()
	if c.erasures != erasures { // Erase holds both mutexes
		return errors.New("the copy was erased")
	}
	return change()
}
