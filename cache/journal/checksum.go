package journal

import (
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/spokefs/spokefs/internal/bufpool"
	"github.com/spokefs/spokefs/storage"
)

// A record has one checksum on the disk, but most reads want only a part of its data. So the journal also remembers the value
// that this checksum had at the end of each block. A read then checks only the blocks that it touches.

const blockSize = 32 << 10

// errDamaged means that the disk has returned other bytes than were written.
var errDamaged = fmt.Errorf("the data of a record is damaged: %w", storage.ErrCorrupt)

// blockSums has the running checksum of a record's data at the end of each block.
type blockSums []uint32

func blocksIn(bytes int64) int64 { return (bytes + blockSize - 1) / blockSize }

func appendSums(sums blockSums, data []byte) blockSums {
	var sum uint32
	for ; len(data) > 0; data = data[min(len(data), blockSize):] {
		sum = crc32.Update(sum, castagnoli, data[:min(len(data), blockSize)])
		sums = append(sums, sum)
	}
	return sums
}

// before returns the checksum of the blocks before one.
func (s blockSums) before(block int64) uint32 {
	if block == 0 {
		return 0
	}
	return s[block-1]
}

// total returns the checksum that the record's head has.
func (s blockSums) total() uint32 { return s.before(int64(len(s))) }

// recordData is the data of one record in its segment.
type recordData struct {
	file      *segmentFile
	off, size int64
	sums      blockSums // nil if the data was found damaged at the start
}

// dataOf returns where a record's data lies. ok is false if the record has been removed.
func (j *Journal) dataOf(p Place) (d recordData, ok bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	s := j.segmentOfLocked(p)
	if s == nil {
		return d, false
	}
	d = recordData{file: s.file, off: p.off + headLen, size: int64(p.size) - headLen}
	if !p.damaged {
		d.sums = s.sums[p.firstSum:][:blocksIn(d.size)]
	}
	return d, true
}

// readAt reads and checks a range. Whole blocks go straight to dst.
func (d *recordData) readAt(dst []byte, off int64) error {
	if d.sums == nil && len(dst) > 0 {
		return errDamaged
	}
	for len(dst) > 0 {
		whole := d.wholeBlocks(off, int64(len(dst)))
		n, err := whole, error(nil)
		if whole > 0 {
			err = d.readBlocks(dst[:whole], off)
		} else {
			n, err = d.readPartOfBlock(dst, off)
		}
		if err != nil {
			return err
		}
		dst = dst[n:]
		off += n
	}
	return nil
}

// wholeBlocks returns how many of n bytes at off are whole blocks, counted from off.
func (d *recordData) wholeBlocks(off, n int64) int64 {
	switch {
	case off%blockSize != 0:
		return 0
	case off+n == d.size:
		return n
	}
	return n - n%blockSize
}

func (d *recordData) readBlocks(dst []byte, off int64) error {
	if _, err := d.file.ReadAt(dst, d.off+off); err != nil {
		return err
	}
	sum := crc32.Update(d.sums.before(off/blockSize), castagnoli, dst)
	if sum != d.sums.before(blocksIn(off+int64(len(dst)))) {
		return errDamaged
	}
	return nil
}

// readPartOfBlock reads up to the end of the block that off lies in.
func (d *recordData) readPartOfBlock(dst []byte, off int64) (int64, error) {
	start := off - off%blockSize
	block := bufpool.Get(int(min(blockSize, d.size-start)))
	defer bufpool.Put(block)
	if err := d.readBlocks(*block, start); err != nil {
		return 0, err
	}
	return int64(copy(dst, (*block)[off-start:])), nil
}

// ReadAt reads a record's data from offset off. It returns ErrDone if the record has been removed, and storage.ErrCorrupt if
// the disk has changed the data.
func (j *Journal) ReadAt(p Place, dst []byte, off int64) error {
	if off+int64(len(dst)) > int64(p.size)-headLen {
		return errors.New("journal: a read beyond its record")
	}
	data, ok := j.dataOf(p)
	if !ok {
		return ErrDone
	}
	err := data.readAt(dst, off)
	switch {
	case err != nil && j.fileOf(p) == nil: // closed under the read
		return ErrDone
	case errors.Is(err, errDamaged): // the disk works, so this is no reason to stop the node
		j.foundDamage.Store(true)
	default:
		j.noteRead(Position{p.segment, data.off + off}, len(dst), err)
	}
	return err
}

// isOneFlippedBit reports whether a single bit of n bytes would explain that their checksum is got and not want. A power loss
// keeps or loses whole sectors, so such a difference is damage.
func isOneFlippedBit(n int64, got, want uint32) bool {
	// A CRC is linear: a flipped bit changes it by the remainder of that bit alone, whatever the other bits are.
	remainder := uint32(1)
	for range 8 * n {
		remainder = remainder>>1 ^ crc32.Castagnoli*(remainder&1)
		if remainder == got^want {
			return true
		}
	}
	return false
}

// repairHead returns the head that differs from an invalid one in a single bit. A head is so short that its checksum allows at
// most one such repair.
func repairHead(damaged []byte) (head []byte, ok bool) {
	head = slices.Clone(damaged)
	for bit := range 8 * headLen {
		head[bit/8] ^= 1 << (bit % 8)
		if isSealed(head) {
			return head, true
		}
		head[bit/8] ^= 1 << (bit % 8)
	}
	return nil, false
}
