package journal

import (
	"errors"
	"fmt"

	"github.com/spokefs/spokefs/storage/disk"
)

// Copy writes the pieces of another node's journal to an empty directory. At any time that can be opened like the
// original after a power loss: it has at least what it had at the last Sync.
type Copy struct {
	dir   disk.Dir
	sizes []int64 // of the segments from first on
	first uint64
	last  disk.File // nil if there is none
	dirty bool
	marks copyMarks
}

// NewCopy returns a Copy in dir.
func NewCopy(dir disk.Dir) *Copy { return &Copy{dir: dir} }

// Size returns the bytes of its files.
func (c *Copy) Size() (bytes int64) {
	for _, n := range c.sizes {
		bytes += n
	}
	return bytes
}

// Write applies the next result of Tail.
func (c *Copy) Write(p Piece) error {
	if err := c.trim(p.First); err != nil {
		return err
	}
	if err := c.compact(p.Compacted); err != nil || len(p.Data) == 0 {
		return err
	}
	next := c.first + uint64(len(c.sizes))
	if p.Off == 0 && (len(c.sizes) == 0 || p.Segment == next) {
		if err := c.roll(p.Segment); err != nil {
			return err
		}
	} else if len(c.sizes) == 0 || p.Position != (Position{next - 1, c.sizes[len(c.sizes)-1]}) {
		return fmt.Errorf("journal: the copy has a gap before %+v", p.Position)
	}
	c.dirty = true
	off := p.Off - int64(len(c.marks.head))
	data, err := c.marks.correct(p.Data)
	if err != nil {
		return err
	}
	if _, err := c.last.WriteAt(data, off); err != nil {
		return err
	}
	if c.sizes[len(c.sizes)-1] = p.End().Off; p.Off/writeBehind != p.End().Off/writeBehind {
		disk.StartSync(c.last)
	}
	return nil
}

// trim removes the segments before first, each durably before the next.
func (c *Copy) trim(first uint64) error {
	for ; len(c.sizes) > 0 && c.first < first; c.first, c.sizes = c.first+1, c.sizes[1:] {
		if len(c.sizes) == 1 {
			c.Close()
		}
		if err := errors.Join(c.dir.Remove(segmentName(c.first)), c.dir.Sync()); err != nil {
			return err
		}
	}
	return nil
}

// compact shrinks a segment, unless it is gone or the last.
func (c *Copy) compact(number uint64) error {
	if len(c.sizes) == 0 || number < c.first || number-c.first >= uint64(len(c.sizes)-1) {
		return nil
	}
	if err := c.Sync(); err != nil { // for the Published records
		return err
	}
	old, err := c.dir.Open(segmentName(number), disk.ReadOnly)
	if err != nil {
		return err
	}
	defer old.Close()
	s := segment{file: &segmentFile{log: old}, size: c.sizes[number-c.first]}
	f, size, err := s.writeReplacement(c.dir)
	if err != nil {
		return err
	}
	c.sizes[number-c.first] = size
	return errors.Join(f.Close(), c.dir.Rename(compactName, segmentName(number)))
}

// roll starts a segment, once the one before is durable.
func (c *Copy) roll(number uint64) (err error) {
	if err := errors.Join(c.Sync(), c.Close()); err != nil {
		return err
	}
	if c.last, err = c.dir.Open(segmentName(number), disk.CreateNew); err != nil {
		c.last = nil
		return err
	}
	if len(c.sizes) == 0 {
		c.first = number
	}
	c.sizes = append(c.sizes, 0)
	c.marks = copyMarks{} // the segment before may have been trimmed in the middle of a record
	return c.dir.Sync()
}

// Sync makes what was written durable.
func (c *Copy) Sync() error {
	if !c.dirty {
		return nil
	}
	c.dirty = false
	if err := c.last.Sync(); err != nil {
		return err
	}
	c.marks.noteSync()
	return nil
}

// Close closes the open file.
func (c *Copy) Close() error {
	f := c.last
	if c.last, c.dirty = nil, false; f == nil {
		return nil
	}
	return f.Close()
}
