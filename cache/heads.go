package cache

import (
	"encoding/binary"
	"hash/crc32"
	"io"
	"sort"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
)

// A segment whose data lies in a Copy has a file of heads in place of its file of records (docs/internals/formats/cache.md).
const (
	headsSuffix = ".heads"
	copySuffix  = ".copy"

	headsMagic     = "CKPH\x01\x00\x00\x00" // with the version
	adoptedMagic   = "CKPH\x02\x00\x00\x00" // the copy is adopted
	headsHeaderLen = len(headsMagic) + 2*8 + 4
	maxHeadsFile   = int64(headsHeaderLen) + maxRecords*(8+recordFixed+4) + 4*(maxSegment+storage.MaxRaw)/blockSize
)

func copyName(n uint64) string { return fileName(n, copySuffix) }

func headsHeader(seg *segment) []byte {
	magic := headsMagic
	if seg.isAdopted() {
		magic = adoptedMagic
	}
	p := binary.LittleEndian.AppendUint64([]byte(magic), seg.copy.number)
	p = binary.LittleEndian.AppendUint64(p, uint64(seg.size))
	return binary.LittleEndian.AppendUint32(p, crc32.Checksum(p, castagnoli))
}

// readHeadsHeader sets the size and the copy of a segment. If the header is damaged or that copy is missing, it gets none.
func readHeadsHeader(seg *segment, copies map[uint64]*Copy) error {
	f, err := seg.shelf.dir.Open(fileName(seg.number, headsSuffix), disk.ReadOnly)
	if err != nil {
		return err
	}
	defer f.Close()
	p := make([]byte, headsHeaderLen)
	if _, err := f.ReadAt(p, 0); err != nil && !isDamage(err) {
		return err
	}
	fields, sum := p[:len(p)-4], binary.LittleEndian.Uint32(p[len(p)-4:])
	magic, c := string(p[:len(headsMagic)]), copies[binary.LittleEndian.Uint64(p[8:])]
	knownKind := magic == headsMagic || magic == adoptedMagic
	intact := crc32.Checksum(fields, castagnoli) == sum
	if knownKind && intact && c != nil {
		c.adopted = magic == adoptedMagic
		seg.copy = c
		seg.size = int64(binary.LittleEndian.Uint64(p[16:]))
	}
	return nil
}

// writeHeads writes the two files of a new segment in a copy.
func writeHeads(seg *segment, heads, table []byte) error {
	if err := writeNewFile(seg.shelf.dir, seg.dataName(), heads); err != nil {
		return err
	}
	return writeTable(seg, table)
}

// appendPlacedHead encodes the head of a blob whose data lies at offset off of the copy.
func appendPlacedHead(dst []byte, off int64, b storage.Blob) []byte {
	return appendHead(binary.LittleEndian.AppendUint64(dst, uint64(off)), b.Ref, b.Kind, b.Data)
}

// joinedFile shows heads and a copy as the file of records that they stand for. It can only be read.
type joinedFile struct {
	disk.File // the copy
	records   []joinedRecord
}

type joinedRecord struct {
	head     []byte
	off, end int64 // of the record
	data     int64 // the offset in the copy
}

// openJoined opens the records of a segment in a copy. They end before the first damaged head.
func openJoined(seg *segment) (disk.File, error) {
	heads, err := readHeads(seg)
	if err != nil {
		return nil, err
	}
	f := &joinedFile{}
	for off := int64(0); len(heads) > 8; {
		data := int64(binary.LittleEndian.Uint64(heads))
		r, ok := decodeHead(heads[8:])
		if !ok || data < 0 || data > unlimited {
			break
		}
		head := heads[8:][:headLen(r.ref.Len)]
		f.records = append(f.records, joinedRecord{head: head, off: off, end: off + recordLen(r.ref.Len), data: data})
		off += recordLen(r.ref.Len)
		heads = heads[8+len(head):]
	}
	f.File, err = seg.shelf.dir.Open(copyName(seg.copy.number), disk.ReadOnly)
	if err != nil {
		return nil, err
	}
	return f, nil
}

// readHeads returns what follows the header.
func readHeads(seg *segment) ([]byte, error) {
	f, err := seg.shelf.dir.Open(seg.dataName(), disk.ReadOnly)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	heads := make([]byte, max(min(size, maxHeadsFile)-int64(headsHeaderLen), 0))
	_, err = f.ReadAt(heads, int64(headsHeaderLen))
	return heads, err
}

// ReadAt reads heads from memory, and data from the copy.
func (f *joinedFile) ReadAt(p []byte, off int64) (done int, err error) {
	for done < len(p) && err == nil {
		i := sort.Search(len(f.records), func(i int) bool { return f.records[i].end > off })
		if i == len(f.records) {
			return done, io.EOF
		}
		r := &f.records[i]
		var n int
		if within := off - r.off; within < int64(len(r.head)) {
			n = copy(p[done:], r.head[within:])
		} else {
			n, err = f.File.ReadAt(p[done:min(len(p), done+int(r.end-off))], r.data+within-int64(len(r.head)))
		}
		done += n
		off += int64(n)
	}
	return done, err
}

// Fd reports that no descriptor has these records.
func (f *joinedFile) Fd() (uintptr, bool) { return 0, false }
