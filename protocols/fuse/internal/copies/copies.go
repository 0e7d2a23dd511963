// Package copies keeps whole copies of large files on a local disk, for a kernel to read without asking the mount.
//
// A copy is filled with the bytes that clients read anyway, and is used once it is complete. It stands for one version
// of a file. Where it can, it lies in the cache, which then keeps no second copy. Copies do not outlast the mount.
package copies

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/spokefs/spokefs/cache/plaincopy"
)

const (
	// MinSize is the smallest file that is copied. Smaller ones cost more in requests than in bytes.
	MinSize = 8 << 20
	// keepFor is how long after its last use a copy may not be replaced. Otherwise a data set beyond the limit would be
	// copied in every epoch and never read.
	keepFor = time.Hour
	page    = 4096
	piece   = 1 << 20 // of a rewrite or a scrub
	// maxReserve bounds the tenth of the disk that copies outside the cache leave free. It is the default size of the journal.
	maxReserve = 4 << 30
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
	closed bool
}

// Copy is the local copy of one file.
type Copy struct {
	set   *Set
	node  uint64
	place plaincopy.File

	content
	file     *os.File // nil while nobody uses it
	users    int
	lastUsed time.Time
	filled   []uint64 // one bit per page
	shared   bool     // with the cache
	erasures int      // how often it was emptied
}

// content is what a copy holds.
type content struct {
	version Version
	missing int64  // pages
	sum     uint64 // of the other pages
	void    bool   // it is erased, damaged or being rewritten
}

func (c content) whole() bool { return c.missing == 0 && !c.void }

// ownFile is a place in the set's directory, which no cache shares.
type ownFile string

func (f ownFile) Path() string         { return string(f) }
func (ownFile) Share(plaincopy.Source) {}
func (ownFile) Unshare(bool)           {}
func (ownFile) Damaged() bool          { return false }
func (f ownFile) Close()               { os.Remove(string(f)) } // Set.Close removes what is left

// New makes a directory for copies of at most limit bytes in all, below parent.
func New(parent string, limit int64, now func() time.Time) (*Set, error) {
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(parent, "")
	return &Set{dir: dir, limit: limit, now: now, byNode: map[uint64]*Copy{}}, err
}

// Close removes the copies. The kernel can go on reading those that are open.
func (s *Set) Close() error {
	s.mu.Lock()
	s.closed = true
	all := slices.Collect(maps.Values(s.byNode))
	s.mu.Unlock()
	remove(all)
	return os.RemoveAll(s.dir)
}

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
		c.content = content{void: true}
		c.place.Unshare(false)
		c.erasures++
		errs = append(errs, c.file.Truncate(0))
	}
	return errors.Join(errs...)
}

// Use returns the copy of a version, which may be new and empty, and must be released. It returns nil if the file is
// too small, there is no room, or a copy of another version is in use. src may be nil.
func (s *Set) Use(node uint64, v Version, src plaincopy.Source) (*Copy, error) {
	var dead []*Copy
	defer func() { remove(dead) }()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, nil
	}
	c := s.byNode[node]
	if c != nil && (c.version != v || c.void || c.place.Damaged() || c.cutShortLocked()) {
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
		place := s.newPlaceLocked(v.Size, src)
		if place == nil {
			return nil, nil
		}
		pages := (v.Size + page - 1) / page
		c = &Copy{
			set: s, node: node, place: place,
			version: v, missing: pages, filled: make([]uint64, (pages+63)/64),
		}
		s.byNode[node] = c
		s.bytes += v.Size
		flags |= os.O_CREATE
	}
	if c.file == nil {
		f, err := os.OpenFile(c.place.Path(), flags, 0o600)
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

// cutShortLocked reports whether something else has truncated a complete copy. Its readers would see a shorter file.
func (c *Copy) cutShortLocked() bool {
	info, err := os.Stat(c.place.Path())
	return c.whole() && err == nil && info.Size() < c.version.Size
}

// diskTakesLocked reports whether the set's disk, which also has the journal, keeps a reserve free beside a further copy.
func (s *Set) diskTakesLocked(size int64) bool {
	var disk syscall.Statfs_t
	if syscall.Statfs(s.dir, &disk) != nil {
		return false
	}
	for _, c := range s.byNode {
		if _, own := c.place.(ownFile); own {
			size += c.missing * page
		}
	}
	return int64(disk.Bavail)*disk.Bsize-size >= min(int64(disk.Blocks)*disk.Bsize/10, maxReserve)
}

// newPlaceLocked returns nil if neither the cache nor the set's disk has room.
func (s *Set) newPlaceLocked(size int64, src plaincopy.Source) plaincopy.File {
	if src != nil {
		if place := src.NewCopy(size); place != nil {
			return place
		}
	}
	if !s.diskTakesLocked(size) {
		return nil
	}
	s.next++
	return ownFile(filepath.Join(s.dir, strconv.FormatUint(s.next, 10)))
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
		c.place.Close()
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
	return c.whole() && c.version == v && !c.place.Damaged()
}

// Fill stores bytes that were read from the file at off. They may be of a later version than the copy's. Then no open
// will ask for the copy's version again, so they do no harm. Fill reports whether it has completed the copy.
func (c *Copy) Fill(p []byte, off int64) (completed bool) {
	c.set.writing.RLock()
	defer c.set.writing.RUnlock()
	c.set.mu.Lock()
	size, complete := c.version.Size, c.missing == 0
	c.set.mu.Unlock()
	end := off + int64(len(p))
	if complete || end > size {
		return false
	}
	if end == size || slices.ContainsFunc(p, func(b byte) bool { return b != 0 }) { // zeros stay a hole
		if _, err := c.file.WriteAt(p, off); err != nil {
			return false // the copy stays incomplete, and so unused
		}
	}
	first := (off + page - 1) / page
	sums := make([]uint64, 0, piece/page)
	for at := first * page; at < end && min(at+page, size) <= end; at += page {
		sums = append(sums, sumOfPages(p[at-off:min(at+page, size)-off], at))
	}
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	for n, sum := range sums {
		i := first + int64(n)
		if bit := uint64(1) << (i % 64); c.filled[i/64]&bit == 0 {
			c.filled[i/64] |= bit
			c.sum += sum
			c.missing--
			completed = c.missing == 0
		}
	}
	return completed
}

// Share lets the cache use a copy that Fill or Rewrite has completed with the bytes of src.
func (c *Copy) Share(src plaincopy.Source) {
	c.set.writing.Lock() // a slower Fill may still be writing
	defer c.set.writing.Unlock()
	c.set.mu.Lock()
	defer c.set.mu.Unlock()
	if c.whole() && !c.shared {
		c.shared = true
		c.place.Share(src)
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
	c.content = content{version: v, void: true}
	c.shared = false
	erasures := c.erasures
	s.mu.Unlock()
	remove(dead)
	c.place.Unshare(true)
	var sum uint64
	buf := make([]byte, piece)
	for off := int64(0); off < v.Size; off += int64(len(buf)) {
		n, err := read(buf[:min(int64(len(buf)), v.Size-off)], off)
		if err != nil {
			return err
		}
		sum += sumOfPages(buf[:n], off)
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
		c.content = content{version: v, sum: sum}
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
