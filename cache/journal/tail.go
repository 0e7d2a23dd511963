package journal

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/spokefs/spokefs/storage/disk"
)

// Position is an offset in the journal's files. The zero Position is before all of them.
type Position struct {
	Segment uint64
	Off     int64
}

// Before reports whether p comes before q.
func (p Position) Before(q Position) bool {
	return cmp.Or(cmp.Compare(p.Segment, q.Segment), cmp.Compare(p.Off, q.Off)) < 0
}

// End returns the position after the last record.
func (j *Journal) End() Position {
	j.mu.Lock()
	defer j.mu.Unlock()
	for i := len(j.segments) - 1; i >= 0; i-- {
		if s := j.segments[i]; s.size > 0 {
			return Position{s.number, s.size}
		}
	}
	return Position{}
}

// Grown returns a channel that has a value after each Append. It is for one reader.
func (j *Journal) Grown() <-chan struct{} { return j.grown }

// Piece is a part of the journal's files.
type Piece struct {
	Position
	Data  []byte
	First uint64 // the oldest segment that the journal still has
}

// End returns the position after the piece.
func (p Piece) End() Position { return Position{p.Segment, p.Off + int64(len(p.Data))} }

// Tail reads the next bytes from a position into buf, for a Copy. It skips segments that were removed, and has no Data
// at the end.
func (j *Journal) Tail(from Position, buf []byte) (Piece, error) {
	for {
		piece, f, n := j.nextPiece(from, len(buf))
		if n == 0 {
			return piece, nil
		}
		_, err := f.ReadAt(buf[:n], piece.Off)
		if piece.Data = buf[:n]; err == nil || j.fileOf(Place{segment: piece.Segment}) != nil {
			return piece, err
		}
	}
}

func (j *Journal) nextPiece(from Position, limit int) (piece Piece, f disk.File, n int) {
	j.mu.Lock()
	defer j.mu.Unlock()
	piece = Piece{Position: from, First: j.first()}
	for _, s := range j.segments {
		at := Position{Segment: s.number}
		if s.number == from.Segment {
			at.Off = from.Off
		}
		if s.number >= from.Segment && at.Off < s.size {
			piece.Position = at
			return piece, s.file, int(min(int64(limit), s.size-at.Off))
		}
	}
	return piece, nil, 0
}

// Copy writes the pieces of another node's journal to an empty directory. At any time that can be opened like the
// original after a power loss: it has at least what it had at the last Sync.
type Copy struct {
	dir   disk.Dir
	sizes []int64 // of the segments from first on
	first uint64
	last  disk.File // nil if there is none
	dirty bool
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
	if err := c.trim(p.First); err != nil || len(p.Data) == 0 {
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
	if _, err := c.last.WriteAt(p.Data, p.Off); err != nil {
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
	return c.dir.Sync()
}

// Sync makes what was written durable.
func (c *Copy) Sync() error {
	if !c.dirty {
		return nil
	}
	c.dirty = false
	return c.last.Sync()
}

// Close closes the open file.
func (c *Copy) Close() error {
	f := c.last
	if c.last, c.dirty = nil, false; f == nil {
		return nil
	}
	return f.Close()
}
