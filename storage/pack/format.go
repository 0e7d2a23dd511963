package pack

import (
	"context"
	"encoding/binary"
	"fmt"

	"github.com/zeebo/blake3"

	"github.com/spokefs/spokefs/storage"
)

// The format of docs/internals/formats/pack.md.
const (
	version   = 1
	headLen   = 16
	entryLen  = storage.RefLen + 10
	footLen   = 48
	footMagic = "SPKE"
	headMagic = "SPKP"

	cipherNone = 0
	maxEntries = 4096
)

// Entry is one blob in a pack.
type Entry struct {
	Ref      storage.Ref
	Kind     storage.Kind
	Form     storage.Form
	Off, Len uint32        // of the stored bytes in the object
	Sum      uint64        // for a manifest node, the bytes of the file that it covers; not stored in the object
	Children []storage.Ref // of a node; not in the object
	Owner    Owner         // who uploaded it; not in the object
}

// appendHead starts an object.
func appendHead(dst []byte) []byte {
	dst = append(dst, headMagic...)
	dst = append(dst, version, cipherNone, 0, 0)
	dst = binary.LittleEndian.AppendUint32(dst, 0) // key version
	return append(dst, 0, 0, 0, 0)
}

// appendFoot appends the index and checksum that end an object, and begin at its offset at.
func appendFoot(dst []byte, at int, entries []Entry) []byte {
	start := len(dst)
	for i := range entries {
		e := &entries[i]
		dst = e.Ref.Append(dst)
		dst = append(dst, byte(e.Kind), byte(e.Form))
		dst = binary.LittleEndian.AppendUint32(dst, e.Off)
		dst = binary.LittleEndian.AppendUint32(dst, e.Len)
	}
	dst = binary.LittleEndian.AppendUint32(dst, uint32(at))
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(entries)))
	sum := checksum(appendHead(nil), dst[start:])
	return append(append(dst, sum[:]...), headLen, version, 0, 0, footMagic[0], footMagic[1], footMagic[2], footMagic[3])
}

func checksum(head, index []byte) (sum [32]byte) {
	h := blake3.New()
	_, _ = h.Write(head) // never fails
	_, _ = h.Write(index)
	h.Sum(sum[:0])
	return sum
}

// Read returns the entries of a whole pack object. It returns ErrCorrupt if the version is unknown, the index is
// damaged, or entries overlap or lie outside the object. It does not verify the blobs.
func Read(object []byte) ([]Entry, error) {
	if len(object) < headLen+footLen || string(object[:4]) != headMagic {
		return nil, bad("no pack")
	}
	if object[4] != version {
		return nil, bad("version %d", object[4])
	}
	if object[5] != cipherNone || binary.LittleEndian.Uint32(object[8:]) != 0 {
		return nil, bad("cipher %d, key version %d", object[5], binary.LittleEndian.Uint32(object[8:]))
	}
	return readTail(object[:headLen], object, int64(len(object)))
}

// ReadIndex returns the entries of a pack in a bucket, with one GET of its end.
func ReadIndex(ctx context.Context, b storage.Bucket, key string, size int64) ([]Entry, error) {
	if size < headLen+footLen {
		return nil, bad("no pack")
	}
	tail := make([]byte, min(size, maxEntries*entryLen+footLen))
	if err := b.Get(ctx, key, size-int64(len(tail)), tail); err != nil {
		return nil, err
	}
	return readTail(appendHead(nil), tail, size)
}

// readTail reads index and foot from the last bytes of an object of that size.
func readTail(head, tail []byte, size int64) ([]Entry, error) {
	foot, skipped := tail[len(tail)-footLen:], size-int64(len(tail))
	if string(foot[44:]) != footMagic || foot[40] != headLen || foot[41] != version || foot[42] != 0 || foot[43] != 0 {
		return nil, bad("no foot")
	}
	at, n := int64(binary.LittleEndian.Uint32(foot)), int64(binary.LittleEndian.Uint32(foot[4:]))
	if at < max(headLen, skipped) || at+n*entryLen+footLen != size {
		return nil, bad("%d entries at %d in %d bytes", n, at, size)
	}
	index := tail[at-skipped : len(tail)-footLen+8]
	if checksum(head, index) != [32]byte(foot[8:40]) {
		return nil, bad("checksum")
	}
	entries := make([]Entry, n)
	end := int64(headLen)
	for i := range entries {
		p := index[i*entryLen:]
		e := &entries[i]
		e.Ref, _ = storage.DecodeRef(p)
		e.Kind, e.Form = storage.Kind(p[36]), storage.Form(p[37])
		e.Off, e.Len = binary.LittleEndian.Uint32(p[38:]), binary.LittleEndian.Uint32(p[42:])
		if int64(e.Off) != end || e.Len == 0 || end+int64(e.Len) > at {
			return nil, bad("entry %d at %d after %d", i, e.Off, end)
		}
		end += int64(e.Len)
	}
	if end != at {
		return nil, bad("%d bytes without an entry", at-end)
	}
	return entries, nil
}

func bad(format string, args ...any) error {
	return fmt.Errorf("pack: %s: %w", fmt.Sprintf(format, args...), storage.ErrCorrupt)
}
