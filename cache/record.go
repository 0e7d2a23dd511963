package cache

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"sync"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
)

// The format of a record is described in docs/internals/formats/cache.md.
const (
	recordMagic   = 0x53504b43 // "CKPS" on disk
	recordVersion = 2
	sumsAt        = 4 + 1 + 1 + 2 + storage.RefLen
	recordFixed   = sumsAt + 4
	// blockSize is what one checksum covers, and so the least that a read costs.
	blockSize = 16 << 10
	maxHead   = recordFixed + 4*storage.MaxRaw/blockSize
	// maxHeads is the room for the heads of the records that are read together.
	maxHeads = 2 * maxHead
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

var (
	errChecksum = errors.New("checksum mismatch")
	// errAbsent means that the record is another blob's, or a hole.
	errAbsent = errors.New("the blob is not at its place")
)

func blocks(n uint32) int { return int((int64(n) + blockSize - 1) / blockSize) }

func headLen(n uint32) int { return recordFixed + 4*blocks(n) }

// recordLen is the length of the record of a blob of n bytes.
func recordLen(n uint32) int64 { return int64(headLen(n)) + int64(n) }

// buffers is the memory that reading or writing one record needs.
type buffers struct {
	head  [maxHeads]byte
	block [blockSize]byte
	tail  [blockSize]byte
}

// lead returns room for the bytes of a block that lie before offset off.
func (b *buffers) lead(off int64) []byte { return b.block[:off%blockSize] }

// trail returns room for the bytes of a block that lie after offset end, in a blob of n bytes.
func (b *buffers) trail(end int64, n uint32) []byte {
	return b.tail[:min((blockSize-end%blockSize)%blockSize, int64(n)-end)]
}

var bufferPool = sync.Pool{New: func() any { return new(buffers) }}

// appendHead encodes the head of a blob's record.
func appendHead(dst []byte, ref storage.Ref, kind storage.Kind, raw []byte) []byte {
	start := len(dst)
	dst = binary.LittleEndian.AppendUint32(dst, recordMagic)
	dst = append(dst, recordVersion, byte(kind), 0, 0)
	dst = ref.Append(dst)
	for len(raw) > 0 {
		n := min(len(raw), blockSize)
		dst = binary.LittleEndian.AppendUint32(dst, crc32.Checksum(raw[:n], castagnoli))
		raw = raw[n:]
	}
	return binary.LittleEndian.AppendUint32(dst, crc32.Checksum(dst[start:], castagnoli))
}

// record is a decoded head. sums points into the buffer that it was decoded from.
type record struct {
	ref  storage.Ref
	kind storage.Kind
	sums []byte
}

// decodeHead decodes the head at the start of p and reports whether it is valid.
func decodeHead(p []byte) (record, bool) {
	if len(p) < recordFixed || binary.LittleEndian.Uint32(p) != recordMagic || p[4] != recordVersion {
		return record{}, false
	}
	r := record{kind: storage.Kind(p[5])}
	r.ref, _ = storage.DecodeRef(p[8:])
	if !cacheable(r.ref) || r.kind != storage.Chunk && r.kind != storage.Node {
		return record{}, false
	}
	n := headLen(r.ref.Len)
	if len(p) < n || crc32.Checksum(p[:n-4], castagnoli) != binary.LittleEndian.Uint32(p[n-4:]) {
		return record{}, false
	}
	r.sums = p[sumsAt : n-4]
	return r, true
}

func cacheable(ref storage.Ref) bool { return ref.Len > 0 && ref.Len <= storage.MaxRaw }

// parseHead decodes the head of a record whose blob must have n bytes.
func parseHead(head []byte, n uint32) (record, error) {
	r, ok := decodeHead(head)
	if !ok {
		return r, mismatch(head)
	}
	if r.ref.Len != n {
		return r, errAbsent
	}
	return r, nil
}

// parseHeadOf decodes the head at the start of p, which must be that of the given blob.
func parseHeadOf(p []byte, ref storage.Ref) (record, error) {
	r, err := parseHead(p[:headLen(ref.Len)], ref.Len)
	if err == nil && r.ref != ref {
		err = errAbsent
	}
	return r, err
}

// errZeros is a checksum mismatch in bytes that contain a run of zeros, as a punched hole leaves.
var errZeros = errors.New("checksum mismatch in zeroed data")

var zeros [32]byte

func mismatch(pieces ...[]byte) error {
	for _, p := range pieces {
		if bytes.Contains(p, zeros[:]) {
			return errZeros
		}
	}
	return errChecksum
}

// readBlob fills dst from offset off of the blob of n bytes whose record starts at offset at, and checks every block
// that it touches.
func readBlob(f disk.File, at int64, n uint32, dst []byte, off int64, buf *buffers) (record, error) {
	head, lead, tail := buf.head[:headLen(n)], buf.lead(off), buf.trail(off+int64(len(dst)), n)
	if err := readAround(f, at, off-int64(len(lead)), [][]byte{head, lead, dst, tail}); err != nil {
		return record{}, err
	}
	r, err := parseHead(head, n)
	if err != nil {
		return r, err
	}
	return r, r.check(int(off/blockSize), lead, dst, tail)
}

// readAround fills the buffers from offset at, and skips gap bytes after the first. A gap costs a second system call.
func readAround(f disk.File, at, gap int64, buffers [][]byte) error {
	if gap == 0 {
		return disk.ReadVectorAt(f, at, buffers...)
	}
	if _, err := f.ReadAt(buffers[0], at); err != nil {
		return err
	}
	return disk.ReadVectorAt(f, at+int64(len(buffers[0]))+gap, buffers[1:]...)
}

// check compares whole blocks, from number b on, with their checksums. The blocks are the pieces put together.
func (r record) check(b int, pieces ...[]byte) error {
	left := 0
	for _, p := range pieces {
		left += len(p)
	}
	sum, summed := uint32(0), 0
	for _, p := range pieces {
		for len(p) > 0 {
			n := min(len(p), blockSize-summed)
			sum, summed, left, p = crc32.Update(sum, castagnoli, p[:n]), summed+n, left-n, p[n:]
			if summed < blockSize && left > 0 {
				continue
			}
			if sum != binary.LittleEndian.Uint32(r.sums[4*b:]) {
				return mismatch(pieces...)
			}
			sum, summed, b = 0, 0, b+1
		}
	}
	return nil
}
