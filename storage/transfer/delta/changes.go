package delta

import (
	"encoding/binary"
	"errors"
	"math/bits"
	"sync"

	"github.com/klauspost/compress/huff0"
)

// A block's changes are two streams, each with a Huffman code of its own. The gaps say how many equal bytes precede each
// changed one, and the steps by how much it has changed. A training step moves most values by a few units in their last
// place, so the steps are small numbers wherever in an array the chunk begins.
const (
	blockSize  = 128 << 10
	longGap    = 255 // so many equal bytes, after which the gap goes on
	minHuffman = 32  // the shortest stream that a writer tries to code
)

// coder is the memory that one block takes.
type coder struct {
	encoder, decoder huff0.Scratch
	gaps, steps      [blockSize]byte
}

var coders = sync.Pool{New: func() any { return &coder{encoder: huff0.Scratch{Reuse: huff0.ReusePolicyNone}} }}

// appendBlock appends the changes that turn old into raw.
func (c *coder) appendBlock(dst, old, raw []byte) []byte {
	gaps, steps := c.gaps[:0], c.steps[:0]
	next := 0 // the offset after the last changed byte
	for word := 0; word < len(raw); word += 8 {
		for changed := changedBytes(old[word:], raw[word:]); changed != 0; changed &= changed - 1 {
			at := word + bits.TrailingZeros64(changed)/8
			gap := at - next
			for ; gap >= longGap; gap -= longGap {
				gaps = append(gaps, longGap)
			}
			gaps = append(gaps, byte(gap))
			steps = append(steps, raw[at]-old[at])
			next = at + 1
		}
	}
	return c.appendStream(c.appendStream(dst, gaps), steps)
}

// changedBytes compares the first 8 bytes of a and b, or as many as they have. Each byte of the result has its highest
// bit set if those two differ.
func changedBytes(a, b []byte) uint64 {
	var differ uint64
	if len(a) >= 8 && len(b) >= 8 {
		differ = binary.LittleEndian.Uint64(a) ^ binary.LittleEndian.Uint64(b)
	} else {
		for i := range b {
			differ |= uint64(a[i]^b[i]) << (8 * i)
		}
	}
	const lowBits = 0x7f7f7f7f7f7f7f7f
	return (differ&lowBits + lowBits | differ) &^ lowBits
}

// Changed counts the bytes that differ between two slices of one length.
func Changed(a, b []byte) (count int) {
	for word := 0; word < len(a); word += 8 {
		count += bits.OnesCount64(changedBytes(a[word:], b[word:]))
	}
	return count
}

// applyBlock changes p by the block at the start of data.
func (c *coder) applyBlock(p, data []byte) (rest []byte, _ error) {
	gaps, rest, err := c.decodeStream(c.gaps[:len(p)], data)
	if err != nil {
		return nil, err
	}
	steps, rest, err := c.decodeStream(c.steps[:len(p)], rest)
	if err != nil {
		return nil, err
	}
	at, used := 0, 0
	for _, gap := range gaps {
		at += int(gap)
		if gap == longGap {
			continue
		}
		if at >= len(p) || used == len(steps) {
			return nil, errMalformed
		}
		p[at] += steps[used]
		at++
		used++
	}
	if used < len(steps) {
		return nil, errMalformed
	}
	return rest, nil
}

// appendStream appends a stream's length, its coded length and its coded bytes.
func (c *coder) appendStream(dst, stream []byte) []byte {
	coded := stream
	if len(stream) >= minHuffman {
		shorter, _, err := huff0.Compress4X(stream, &c.encoder)
		if errors.Is(err, huff0.ErrUseRLE) {
			coded = stream[:1]
		} else if err == nil && len(shorter) < len(stream) {
			coded = shorter
		}
	}
	dst = binary.AppendUvarint(dst, uint64(len(stream)))
	dst = binary.AppendUvarint(dst, uint64(len(coded)))
	return append(dst, coded...)
}

// decodeStream reads a stream of at most len(room) bytes. It returns the stream in room, or as a part of data.
func (c *coder) decodeStream(room, data []byte) (stream, rest []byte, _ error) {
	length, data, err := decodeNumber(data, len(room))
	if err != nil {
		return nil, nil, err
	}
	size, data, err := decodeNumber(data, length)
	if err != nil || size > len(data) {
		return nil, nil, errMalformed
	}
	coded, rest := data[:size], data[size:]
	stream = room[:length:length]
	switch size {
	case length:
		return coded, rest, nil
	case 1:
		for i := range stream {
			stream[i] = coded[0]
		}
		return stream, rest, nil
	}
	table, codes, err := huff0.ReadTable(coded, &c.decoder)
	if err == nil {
		stream, err = table.Decoder().Decompress4X(stream[:0], codes)
	}
	if err != nil || len(stream) != length {
		return nil, nil, errMalformed
	}
	return stream, rest, nil
}
