package format

import (
	"encoding/binary"
	"io"
)

// Field numbers in Parquet's footer, which is a Thrift structure in the compact protocol.
const (
	fileRowGroups    = 4
	groupColumns     = 1
	columnMetadata   = 3
	metaSize         = 7 // compressed
	metaDataPage     = 9
	metaDictionary   = 11
	parquetTrailer   = 8 // the footer's length and the magic
	parquetMagicText = "PAR1"
)

// parseParquet returns the column chunks. It skips through the footer instead of decoding it, since three numbers
// per chunk do not justify a Parquet library.
func parseParquet(r io.ReaderAt, size int64) ([]Member, error) {
	trailer, err := readIndex(r, size, size-parquetTrailer, parquetTrailer)
	if err != nil {
		return nil, err
	}
	if string(trailer[4:]) != parquetMagicText {
		return nil, errMalformed
	}
	n := int64(binary.LittleEndian.Uint32(trailer))
	footer, err := readIndex(r, size, size-parquetTrailer-n, n)
	if err != nil {
		return nil, err
	}
	t := &thrift{p: footer}
	var members []Member
	t.inList(fileRowGroups, func(int) {
		t.inList(groupColumns, func(column int) {
			t.fields(func(id int64, typ byte) bool {
				if id != columnMetadata || typ != typeStruct {
					return false
				}
				m := t.columnChunk()
				m.Column = column + 1
				if len(members) <= MaxMembers {
					members = append(members, m)
				}
				return true
			})
		})
	})
	if t.bad {
		return nil, errMalformed
	}
	return members, nil
}

func (t *thrift) columnChunk() (m Member) {
	t.fields(func(id int64, typ byte) bool {
		switch {
		case typ != typeI64:
			return false
		case id == metaSize:
			m.Len = t.integer()
		case id == metaDataPage || id == metaDictionary:
			if off := t.integer(); off > 0 && (m.Off == 0 || off < m.Off) {
				m.Off = off
			}
		default:
			return false
		}
		return true
	})
	return m
}

// Types of Thrift's compact protocol.
const (
	typeTrue = 1 + iota
	typeFalse
	typeByte
	typeI16
	typeI32
	typeI64
	typeDouble
	typeBinary
	typeList
	typeSet
	typeMap
	typeStruct
	typeUUID
)

// thrift reads the compact protocol. After an error it is bad, and reads zeros.
type thrift struct {
	p     []byte // what is left to read
	depth int    // of the values that are being skipped
	bad   bool
}

func (t *thrift) fail() { t.p, t.bad = nil, true }

func (t *thrift) drop(n uint64) {
	if n > uint64(len(t.p)) {
		t.fail()
		return
	}
	t.p = t.p[n:]
}

func (t *thrift) byte() (b byte) {
	if len(t.p) > 0 {
		b = t.p[0]
	}
	t.drop(1)
	return b
}

func (t *thrift) length() uint64 {
	v, n := binary.Uvarint(t.p)
	if n <= 0 {
		t.fail()
		return 0
	}
	t.drop(uint64(n))
	return v
}

func (t *thrift) integer() int64 {
	v := t.length()
	return int64(v>>1) ^ -int64(v&1)
}

// fields reads a structure. visit reports whether it has consumed a field's value.
func (t *thrift) fields(visit func(id int64, typ byte) bool) {
	var id int64
	for head := t.byte(); head != 0; head = t.byte() {
		id += int64(head >> 4)
		if head>>4 == 0 {
			id = t.integer()
		}
		if typ := head & 15; typ > typeFalse && !visit(id, typ) {
			t.skip(typ)
		}
	}
}

func (t *thrift) listHead() (n uint64, typ byte) {
	head := t.byte()
	n = uint64(head >> 4)
	if n == 15 {
		n = t.length()
	}
	return n, head & 15
}

// inList reads a structure, and calls element to consume each structure in one of its lists.
func (t *thrift) inList(field int64, element func(i int)) {
	t.fields(func(id int64, typ byte) bool {
		if id != field || typ != typeList {
			return false
		}
		n, typ := t.listHead()
		if typ != typeStruct && n > 0 {
			t.fail()
		}
		for i := 0; uint64(i) < n && !t.bad; i++ {
			element(i)
		}
		return true
	})
}

func (t *thrift) skip(typ byte) {
	const maxDepth = 32
	t.depth++
	if t.depth > maxDepth {
		t.fail()
		return
	}
	switch typ {
	case typeTrue, typeFalse, typeByte:
		t.drop(1)
	case typeI16, typeI32, typeI64:
		t.length()
	case typeDouble:
		t.drop(8)
	case typeUUID:
		t.drop(16)
	case typeBinary:
		t.drop(t.length())
	case typeList, typeSet:
		for n, typ := t.listHead(); n > 0 && !t.bad; n-- {
			t.skip(typ)
		}
	case typeMap:
		var types byte
		n := t.length()
		if n > 0 {
			types = t.byte()
		}
		for ; n > 0 && !t.bad; n-- {
			t.skip(types >> 4)
			t.skip(types & 15)
		}
	case typeStruct:
		t.fields(func(int64, byte) bool { return false })
	default:
		t.fail()
	}
	t.depth--
}
