package catalogue

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
)

// Section is one part of a catalogue. The sections follow the head in this order.
type Section int

// The sections. All but Data are tables.
const (
	Entries  Section = iota // by directory and cookie
	Names                   // the cookie of a name in a directory
	Inodes                  // the entry of an inode
	Data                    // inline content
	Sections                // their number
)

// ErrMalformed is the error for bytes that are not a catalogue.
var ErrMalformed = fmt.Errorf("malformed catalogue: %w", storage.ErrCorrupt)

const (
	magic   = "SFSCAT\x00\x01" // the last byte is the version
	headLen = len(magic) + 8 + int(Sections)*8 + int(Data)*4
)

// head is the start of a catalogue.
type head struct {
	root  fabric.Ino
	sizes [Sections]int64
	tops  [Data]uint32 // the length of each table's top page, which is its last; 0 if the table is empty
}

func (h *head) encode() []byte {
	p := binary.BigEndian.AppendUint64([]byte(magic), uint64(h.root))
	for _, size := range h.sizes {
		p = binary.BigEndian.AppendUint64(p, uint64(size))
	}
	for _, top := range h.tops {
		p = binary.BigEndian.AppendUint32(p, top)
	}
	return p
}

// decodeHead reads the headLen bytes that begin a catalogue of the given size.
func decodeHead(p []byte, size int64) (h head, err error) {
	if string(p[:len(magic)]) != magic {
		return h, ErrMalformed
	}
	p = p[len(magic):]
	h.root = fabric.Ino(binary.BigEndian.Uint64(p))
	left := size - int64(headLen)
	for i := range h.sizes {
		p = p[8:]
		h.sizes[i] = int64(binary.BigEndian.Uint64(p))
		if h.sizes[i] < 0 || h.sizes[i] > left {
			return h, ErrMalformed
		}
		left -= h.sizes[i]
	}
	for i := range h.tops {
		h.tops[i] = binary.BigEndian.Uint32(p[8+4*i:])
	}
	if left != 0 {
		return h, ErrMalformed
	}
	return h, nil
}

// start returns a section's offset in the catalogue.
func (h *head) start(s Section) int64 {
	off := int64(headLen)
	for _, size := range h.sizes[:s] {
		off += size
	}
	return off
}

// The lengths of keys and their parts.
const (
	dirKeyLen   = 4
	entryKeyLen = dirKeyLen + 8
	inodeKeyLen = 6
)

func entryKey(dir uint32, cookie fabric.Cookie) []byte {
	key := binary.BigEndian.AppendUint32(make([]byte, 0, entryKeyLen), dir)
	return binary.BigEndian.AppendUint64(key, uint64(cookie))
}

func nameKey(dir uint32, name string) []byte {
	key := binary.BigEndian.AppendUint32(make([]byte, 0, dirKeyLen+len(name)), dir)
	return append(key, name...)
}

func inodeKey(ino fabric.Ino) []byte {
	return binary.BigEndian.AppendUint64(make([]byte, 0, 8), uint64(ino))[8-inodeKeyLen:]
}

// Entry is a name and its inode. The inode is Partial if it has inline content, which Reader.Load adds.
type Entry struct {
	namespace.Dirent
	Dir fabric.Ino // that has the name

	number uint32 // of a directory, in the keys of its entries
	dataAt int64  // where Data has the inline content
}

// How an entry stores a file's content.
const (
	noContent byte = iota
	rootContent
	inlineContent
)

// appendEntry appends the value of an entry's record. Times are relative to ctime, and usually close to it.
func appendEntry(p []byte, e *Entry) []byte {
	n := &e.Inode
	p = appendBytes(p, e.Name)
	for _, x := range [...]uint64{
		uint64(n.Ino.Live()), uint64(e.Dir.Live()), uint64(e.number), uint64(n.Type), uint64(n.Mode), uint64(n.UID), uint64(n.GID),
		uint64(n.Nlink), n.Rdev, uint64(n.Size), uint64(n.Used), n.Iver, uint64(n.Tree),
	} {
		p = binary.AppendUvarint(p, x)
	}
	for _, t := range [...]fabric.Time{n.Ctime, n.Atime - n.Ctime, n.Mtime - n.Ctime, n.Btime - n.Ctime} {
		p = binary.AppendVarint(p, int64(t))
	}
	switch {
	case len(n.Content.Inline) > 0:
		p = binary.AppendUvarint(append(p, inlineContent), uint64(e.dataAt))
	case !n.Content.Root.IsZero():
		p = n.Content.Root.Append(append(p, rootContent))
	default:
		p = append(p, noContent)
	}
	p = appendBytes(p, n.Target)
	for _, x := range n.Xattrs {
		p = appendBytes(appendBytes(p, x.Name), x.Value)
	}
	return p
}

func appendBytes[T string | []byte](p []byte, s T) []byte {
	return append(binary.AppendUvarint(p, uint64(len(s))), s...)
}

// decodeEntry reads a record of Entries. The values of xattrs share the record's memory.
func decodeEntry(key, value []byte, snapshot uint16, e *Entry) error {
	if len(key) != entryKeyLen {
		return ErrMalformed
	}
	const maxIno = 1<<(8*inodeKeyLen) - 1
	*e = Entry{}
	d, n := decoder{p: value}, &e.Inode
	e.Cookie = fabric.Cookie(binary.BigEndian.Uint64(key[dirKeyLen:]))
	e.Name = string(d.bytes())
	n.Ino = fabric.Ino(d.uint(maxIno)).In(snapshot)
	e.Dir = fabric.Ino(d.uint(maxIno)).In(snapshot)
	e.number = uint32(d.uint(math.MaxUint32))
	n.Type = fabric.Type(d.uint(uint64(fabric.TypeBlock)))
	n.Mode = uint16(d.uint(uint64(fabric.ModeAll)))
	n.UID = uint32(d.uint(math.MaxUint32))
	n.GID = uint32(d.uint(math.MaxUint32))
	n.Nlink = uint32(d.uint(math.MaxUint32))
	n.Rdev = d.uint(math.MaxUint64)
	n.Size = int64(d.uint(math.MaxInt64))
	n.Used = int64(d.uint(math.MaxInt64))
	n.Iver = d.uint(math.MaxUint64)
	n.Tree = fabric.Ino(d.uint(math.MaxUint64))
	n.Ctime = d.time()
	n.Atime = n.Ctime + d.time()
	n.Mtime = n.Ctime + d.time()
	n.Btime = n.Ctime + d.time()
	if n.Type == fabric.TypeDir {
		n.Parent = e.Dir
	}
	n.Content = namespace.Content{Size: n.Size, Used: n.Used}
	switch byte(d.uint(uint64(inlineContent))) {
	case inlineContent:
		e.dataAt = int64(d.uint(math.MaxInt64))
		n.Partial = true
	case rootContent:
		n.Content.Root, _ = storage.DecodeRef(d.take(storage.RefLen))
	}
	n.Target = string(d.bytes())
	for len(d.p) > 0 {
		n.Xattrs = append(n.Xattrs, namespace.Xattr{Name: string(d.bytes()), Value: d.bytes()})
	}
	if d.failed || n.Type == fabric.TypeNone || n.Ino.Live() == 0 || n.Partial && n.Size > fabric.MaxInline {
		return ErrMalformed
	}
	return nil
}

// decoder reads the fields of a record. After a failure it is empty, and returns zero values.
type decoder struct {
	p      []byte
	failed bool
}

func (d *decoder) fail() { d.p, d.failed = nil, true }

func (d *decoder) uint(most uint64) uint64 {
	x, n := binary.Uvarint(d.p)
	if n <= 0 || x > most {
		d.fail()
		return 0
	}
	d.p = d.p[n:]
	return x
}

func (d *decoder) time() fabric.Time {
	t, n := binary.Varint(d.p)
	if n <= 0 {
		d.fail()
		return 0
	}
	d.p = d.p[n:]
	return fabric.Time(t)
}

func (d *decoder) take(n int) []byte {
	if n > len(d.p) {
		d.fail()
		return nil
	}
	taken := d.p[:n:n]
	d.p = d.p[n:]
	return taken
}

func (d *decoder) bytes() []byte { return d.take(int(d.uint(maxPage))) }
