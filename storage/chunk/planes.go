package chunk

import (
	"encoding/binary"
	"errors"
	"sync"

	"github.com/klauspost/compress/huff0"
)

// The form storage.Planes, as in docs/internals/formats/planes.md. Plane p of width w has every w-th byte, from the p-th on. In an
// array of floating-point numbers one plane then has all the exponents, wherever in the array the chunk begins.
const (
	maxWidth    = 4
	planesBlock = 256 << 10 // raw bytes that are coded together
	sizeLen     = 3         // bytes that give the size of a coded plane
	minHuffman  = 64        // the shortest plane that a writer tries to code
)

// What is wrong with coded planes.
var (
	errWidth = errors.New("its width is unknown")
	errPlane = errors.New("a plane is cut or too long")
)

// planeCoder is the memory that coding one block takes.
type planeCoder struct {
	encoder, decoder huff0.Scratch
	halves, quarters []byte
}

var planeCoders = sync.Pool{New: func() any {
	return &planeCoder{
		encoder: huff0.Scratch{Reuse: huff0.ReusePolicyNone, WantLogLess: 5}, // a plane must shrink by 3 %
		halves:  make([]byte, planesBlock), quarters: make([]byte, planesBlock),
	}
}}

// layout says how a writer codes a chunk.
type layout struct {
	width int            // 2 or 4
	noisy [maxWidth]bool // planes that are not worth an attempt
}

// appendPlanes appends raw to dst in the form storage.Planes.
func appendPlanes(dst, raw []byte, l layout) []byte {
	c := planeCoders.Get().(*planeCoder)
	defer planeCoders.Put(c)
	dst = append(dst, byte(l.width))
	for len(raw) > 0 {
		block := raw[:min(len(raw), planesBlock)]
		raw = raw[len(block):]
		even, odd := halve(c.halves, len(block))
		split(block, even, odd)
		planes := c.planes(len(block), l.width)
		if l.width == 4 {
			split(even, planes[0], planes[2])
			split(odd, planes[1], planes[3])
		}
		for p, plane := range planes[:l.width] {
			if !l.noisy[p] {
				plane = c.encode(plane)
			}
			dst = append(dst, byte(len(plane)), byte(len(plane)>>8), byte(len(plane)>>16))
			dst = append(dst, plane...)
		}
	}
	return dst
}

// decodePlanes fills raw from data, which must be exactly its coded form.
func decodePlanes(raw, data []byte) error {
	if len(data) == 0 || data[0] != 2 && data[0] != 4 {
		return errWidth
	}
	c := planeCoders.Get().(*planeCoder)
	defer planeCoders.Put(c)
	width, data := int(data[0]), data[1:]
	for len(raw) > 0 {
		block := raw[:min(len(raw), planesBlock)]
		raw = raw[len(block):]
		planes := c.planes(len(block), width)
		for p := range width {
			var err error
			if planes[p], data, err = c.decode(planes[p], data); err != nil {
				return err
			}
		}
		even, odd := planes[0], planes[1]
		if width == 4 {
			even, odd = halve(c.halves, len(block))
			join(even, planes[0], planes[2])
			join(odd, planes[1], planes[3])
		}
		join(block, even, odd)
	}
	if len(data) > 0 {
		return errTrailing
	}
	return nil
}

// planes returns room for the planes of a block of n bytes. Those of width 2 are in c.halves.
func (c *planeCoder) planes(n, width int) (planes [maxWidth][]byte) {
	if width == 2 {
		planes[0], planes[1] = halve(c.halves, n)
		return planes
	}
	even, odd := halve(c.quarters, n)
	planes[0], planes[2] = halve(even, len(even))
	planes[1], planes[3] = halve(odd, len(odd))
	return planes
}

// halve divides n bytes of buf into room for the even and for the odd bytes of n.
func halve(buf []byte, n int) (even, odd []byte) {
	mid := (n + 1) / 2
	return buf[:mid:mid], buf[mid:n:n]
}

// encode returns the coded form of a plane, which is valid until the next call.
func (c *planeCoder) encode(plane []byte) []byte {
	if len(plane) < minHuffman {
		return plane
	}
	coded, _, err := huff0.Compress4X(plane, &c.encoder)
	switch {
	case errors.Is(err, huff0.ErrUseRLE):
		return plane[:1]
	case err != nil || len(coded) >= len(plane):
		return plane
	}
	return coded
}

// decode reads the next plane, of len(room) bytes, from data. The plane is returned in room or as a part of data.
func (c *planeCoder) decode(room, data []byte) (plane, rest []byte, err error) {
	if len(data) < sizeLen {
		return nil, nil, errPlane
	}
	size, data := int(data[0])|int(data[1])<<8|int(data[2])<<16, data[sizeLen:]
	if size > len(data) || size > len(room) {
		return nil, nil, errPlane
	}
	coded, rest := data[:size], data[size:]
	switch size {
	case len(room):
		return coded, rest, nil
	case 1:
		for i := range room {
			room[i] = coded[0]
		}
		return room, rest, nil
	}
	table, streams, err := huff0.ReadTable(coded, &c.decoder)
	if err == nil {
		plane, err = table.Decoder().Decompress4X(room[:0], streams)
	}
	if err == nil && len(plane) != len(room) {
		err = errPlane
	}
	return plane, rest, err
}

// split copies the bytes of p at even and at odd offsets.
func split(p, even, odd []byte) {
	for len(p) >= 16 && len(even) >= 8 && len(odd) >= 8 {
		a, b := unzip(binary.LittleEndian.Uint64(p)), unzip(binary.LittleEndian.Uint64(p[8:]))
		binary.LittleEndian.PutUint64(even, a&0xffffffff|b<<32)
		binary.LittleEndian.PutUint64(odd, a>>32|b&^0xffffffff)
		p, even, odd = p[16:], even[8:], odd[8:]
	}
	for i, b := range p {
		if i%2 == 0 {
			even[i/2] = b
		} else {
			odd[i/2] = b
		}
	}
}

// join is the inverse of split.
func join(p, even, odd []byte) {
	for len(p) >= 16 && len(even) >= 8 && len(odd) >= 8 {
		e, o := binary.LittleEndian.Uint64(even), binary.LittleEndian.Uint64(odd)
		binary.LittleEndian.PutUint64(p, zip(e&0xffffffff|o<<32))
		binary.LittleEndian.PutUint64(p[8:], zip(e>>32|o&^0xffffffff))
		p, even, odd = p[16:], even[8:], odd[8:]
	}
	for i := range p {
		if i%2 == 0 {
			p[i] = even[i/2]
		} else {
			p[i] = odd[i/2]
		}
	}
}

// unzip moves the even bytes of x to its low half, and the odd ones to its high half.
func unzip(x uint64) uint64 {
	return swapBits(swapBits(x, 0x0000ff000000ff00, 8), 0x00000000ffff0000, 16)
}

// zip is the inverse of unzip.
func zip(x uint64) uint64 {
	return swapBits(swapBits(x, 0x00000000ffff0000, 16), 0x0000ff000000ff00, 8)
}

// swapBits exchanges the bits of x in mask with those that are shift places higher.
func swapBits(x, mask uint64, shift uint) uint64 {
	differ := (x ^ x>>shift) & mask
	return x ^ differ ^ differ<<shift
}
