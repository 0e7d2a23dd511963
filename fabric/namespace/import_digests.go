package namespace

import (
	"encoding/binary"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/storage"
)

const (
	digestsPerRecord = 128
	// maxDigestedChunks exceeds the chunks of the largest file, and keeps the numbers of records within 32 bits.
	maxDigestedChunks = 1 << 32
)

func digestsKey(id storage.ObjectID) []byte { return append(newKey(keyDigests), id[:]...) }

func digestRecordKey(id storage.ObjectID, chunk int64) []byte {
	return binary.BigEndian.AppendUint32(digestsKey(id), uint32(chunk/digestsPerRecord))
}

// ChunkDigests returns the digests of count chunks of an imported object. That of a chunk that nobody has read is zero.
func ChunkDigests(v kv.View, id storage.ObjectID, first int64, count int) []uint64 {
	digests := make([]uint64, count)
	var record []byte
	for i := range digests {
		chunk := first + int64(i)
		at := int(chunk%digestsPerRecord) * 8
		if i == 0 || at == 0 {
			record, _ = v.Get(digestRecordKey(id, chunk))
		}
		if at+8 <= len(record) {
			digests[i] = number(record[at:])
		}
	}
	return digests
}

// RecordDigests fixes the bytes of consecutive chunks of an object that is not migrated. It changes nothing and fails with
// Exist if one of them has another digest.
type RecordDigests struct {
	Object  storage.ObjectID
	First   int64
	Digests []uint64
}

func (*RecordDigests) opcode() Opcode { return opRecordDigests }

func (o *RecordDigests) put(w *writer) {
	w.raw(o.Object[:])
	w.int(o.First)
	w.uint(uint64(len(o.Digests)))
	for _, digest := range o.Digests {
		w.raw(binary.BigEndian.AppendUint64(nil, digest))
	}
}

func (o *RecordDigests) get(r *reader) {
	copy(o.Object[:], r.raw(16))
	o.First = r.int()
	for range r.count(8) {
		o.Digests = append(o.Digests, number(r.raw(8)))
	}
}

func (m *machine) recordDigests(op *RecordDigests) OpResult {
	if op.First < 0 || op.First > maxDigestedChunks || slices.Contains(op.Digests, 0) {
		return OpResult{Code: fabric.Invalid}
	}
	if o, known := GetObject(m.v, op.Object); !known || !o.Root.IsZero() {
		return OpResult{Code: fabric.Precondition}
	}
	for i, old := range ChunkDigests(m.v, op.Object, op.First, len(op.Digests)) {
		if old != 0 && old != op.Digests[i] {
			return OpResult{Code: fabric.Exist}
		}
	}
	for chunk, rest := op.First, op.Digests; len(rest) > 0; {
		key := digestRecordKey(op.Object, chunk)
		at := int(chunk % digestsPerRecord)
		count := min(len(rest), digestsPerRecord-at)
		old, _ := m.v.Get(key)
		record := make([]byte, max(len(old), (at+count)*8))
		copy(record, old)
		for i, digest := range rest[:count] {
			binary.BigEndian.PutUint64(record[(at+i)*8:], digest)
		}
		m.v.Set(key, record)
		chunk += int64(count)
		rest = rest[count:]
	}
	return OpResult{}
}

func (m *machine) dropDigests(id storage.ObjectID) {
	var keys [][]byte
	for key := range m.v.Scan(digestsKey(id), after(digestsKey(id))) {
		keys = append(keys, slices.Clone(key))
	}
	for _, key := range keys {
		m.v.Delete(key)
	}
}

func (m *machine) dropObject(id storage.ObjectID) {
	m.v.Delete(objectKey(id))
	m.dropDigests(id)
}
