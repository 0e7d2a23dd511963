package cache

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"

	"github.com/spokefs/spokefs/cache/evict"
	"github.com/spokefs/spokefs/storage/disk"
)

const (
	suffix      = ".segment"
	tableSuffix = ".table"

	// tableHeader is the magic and the version. It is as long as an entry.
	tableHeader = "CKPT\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"
	entryLen    = 16

	// maxRecords is how many records are appended to one segment.
	maxRecords = 1 << 14
	// diskBlock is the unit in which file systems allocate and free space.
	diskBlock = 4096
)

// segment is a file of records and the table that lists them. Pool.mu guards it.
type segment struct {
	shelf  *shelf
	lane   int    // in which it was written
	number uint64 // in the file names
	seq    uint64 // orders all segments of the pool
	born   int64  // index.clock when it was created
	data   file
	table  file
	copy   *Copy // if not nil, it has the blobs' data

	slots  []slot // by offset
	pages  []uint32
	dead   int                 // dead slots
	queued [evict.Queues]int32 // live slots by queue

	size     int64 // where the next record goes
	tableLen int64 // where the next table entry goes
	used     int64 // bytes of the disk blocks that its records occupy
	garbage  int64 // bytes of evicted records that could not be punched out

	checked []uint64 // a bit for each disk block: the record that starts there is intact; see trusts

	hasHeader bool // the table's header has been written
	inherited bool // written by an earlier process
	removed   bool
	damaged   bool // a damaged record has been logged
	written   bool // it may have blobs that were written at the site, and are not released
	allWanted bool // its table already marks all records as wanted
}

func (seg *segment) share() *share { return seg.shelf.space.share }

// isHead reports whether records are still appended to the segment.
func (seg *segment) isHead() bool { return seg.shelf.heads[seg.lane] == seg }

func (seg *segment) empty() bool { return seg.dead == len(seg.slots) }

func (seg *segment) inOpenCopy() bool { return seg.copy != nil && seg.copy.open }

func (seg *segment) inClosedCopy() bool {
	return seg.copy != nil && !seg.copy.open && !seg.copy.adopted
}

// bytes is the disk space that the segment takes.
func (seg *segment) bytes() int64 { return seg.used + seg.garbage + roundUp(seg.tableLen) }

func roundDown(n int64) int64 { return n &^ (diskBlock - 1) }
func roundUp(n int64) int64   { return roundDown(n + diskBlock - 1) }

// ownBlocks returns the range of the disk blocks that record i shares with no other record.
func (seg *segment) ownBlocks(i int) (from, to int64) {
	from, to = roundDown(seg.slots[i].off()), roundUp(seg.slots[i].end())
	for j := i - 1; j >= 0 && seg.slots[j].end() > from; j-- {
		if !seg.slots[j].dead() {
			from += diskBlock
			break
		}
	}
	for j := i + 1; j < len(seg.slots) && seg.slots[j].off() < to; j++ {
		if !seg.slots[j].dead() {
			to -= diskBlock
			break
		}
	}
	return from, max(from, to)
}

// appendEntry encodes a table entry. Length 0 records the eviction of the record at off.
func appendEntry(dst []byte, hash uint64, off int64, n uint32) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, hash)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(off))
	return binary.LittleEndian.AppendUint32(dst, n)
}

// evictionMark is the hash of an eviction entry. It tells the entry from one that was never written.
const evictionMark = 1<<64 - 1

func fileName(n uint64, suffix string) string { return fmt.Sprintf("%016x%s", n, suffix) }

func segmentName(n uint64) string { return fileName(n, suffix) }
func tableName(n uint64) string   { return fileName(n, tableSuffix) }

// dataName names the segment's file beside its table.
func (seg *segment) dataName() string {
	if seg.copy != nil {
		return fileName(seg.number, headsSuffix)
	}
	return segmentName(seg.number)
}

// open opens the segment's data or its table.
func (seg *segment) open(f *file, mode disk.Mode) (disk.File, error) {
	switch {
	case f == &seg.table:
		return seg.shelf.dir.Open(tableName(seg.number), mode)
	case seg.copy != nil:
		return openJoined(seg)
	}
	return seg.shelf.dir.Open(segmentName(seg.number), mode)
}

func fileNumber(name, suffix string) (uint64, bool) {
	hex, ok := strings.CutSuffix(name, suffix)
	if !ok || len(hex) != 16 || hex != strings.ToLower(hex) {
		return 0, false
	}
	n, err := strconv.ParseUint(hex, 16, 63)
	return n, err == nil
}
