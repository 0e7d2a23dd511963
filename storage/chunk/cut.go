package chunk

import (
	"encoding/binary"
	"fmt"
	"math/bits"

	"github.com/zeebo/blake3"

	"github.com/spokefs/spokefs/storage"
)

// FastCDC is the only chunking algorithm. Namespaces record this number.
const FastCDC = 1

// Params are the chunking parameters. A namespace keeps those that it was created with, because other boundaries would
// not match the stored chunks.
type Params struct {
	Algorithm uint8
	Min       uint32 // bytes; only the last chunk of a stream is shorter
	Mean      uint32 // bytes; where the condition for a cut becomes easier
	Max       uint32 // bytes; at most storage.MaxRaw
}

// Default is what new namespaces get; docs/internals/measurements.md has the figures.
func Default() Params {
	return Params{Algorithm: FastCDC, Min: 16 << 10, Mean: 64 << 10, Max: 256 << 10}
}

// OfMean returns the parameters for a mean size that a user has chosen, or the default for 0.
func OfMean(mean int64) (Params, error) {
	if mean == 0 {
		return Default(), nil
	}
	if mean < 16<<10 || mean > storage.MaxRaw/4 || mean&(mean-1) != 0 {
		return Params{}, fmt.Errorf("the chunk size must be a power of two from 16KiB to 1MiB, not %d bytes", mean)
	}
	return Params{Algorithm: FastCDC, Min: uint32(mean / 4), Mean: uint32(mean), Max: uint32(4 * mean)}, nil
}

// minParam keeps the number of chunks in a file reasonable.
const minParam = 64

// Validate checks that 64 ≤ Min < Mean < Max ≤ storage.MaxRaw.
func (p Params) Validate() error {
	if p.Algorithm != FastCDC {
		return fmt.Errorf("chunking algorithm %d is unknown: %w", p.Algorithm, storage.ErrInvalid)
	}
	if p.Min < minParam || p.Mean <= p.Min || p.Max <= p.Mean || p.Max > storage.MaxRaw {
		return fmt.Errorf("chunk sizes %d, %d, %d are not in order or out of range: %w",
			p.Min, p.Mean, p.Max, storage.ErrInvalid)
	}
	return nil
}

// ease is the factor by which a boundary is less likely before Mean and more likely after it, which narrows the
// distribution of sizes.
const ease = 4

// Cutter finds the chunk boundaries of one stream. It is not safe for concurrent use.
type Cutter struct {
	gear       *[256]uint64
	params     Params
	hard, easy uint64 // a boundary is where the rolling hash is below these
	hash       uint64
	size       uint32 // bytes of the chunk so far
}

// Cutter returns a cutter at the start of a stream, whose boundaries depend on this Hasher's key. p must be valid.
func (h *Hasher) Cutter(p Params) *Cutter {
	if err := p.Validate(); err != nil {
		panic(err)
	}
	one, _ := bits.Div64(1, 0, uint64(p.Mean))
	return &Cutter{gear: &h.gear, params: p, hard: one / ease, easy: one * ease}
}

// Next consumes the next bytes of the stream. n bytes of p belong to the current chunk, and end means that it ends
// there; otherwise n is len(p). The caller must end the last chunk at the end of the stream.
func (c *Cutter) Next(p []byte) (n int, end bool) {
	if c.size < c.params.Min {
		n = min(len(p), int(c.params.Min-c.size))
		c.size += uint32(n)
	}
	if n, end = c.scan(p, n, c.params.Mean, c.hard); end {
		return n, true
	}
	return c.scan(p, n, c.params.Max, c.easy)
}

// scan looks for a cut from p[n:] until the chunk has limit bytes; a chunk of Max bytes ends.
func (c *Cutter) scan(p []byte, n int, limit uint32, below uint64) (int, bool) {
	if c.size >= limit || n == len(p) {
		return n, false
	}
	part := p[n:min(len(p), n+int(limit-c.size))]
	passed, hash := skip(part, c.gear, c.hash, below)
	for i := passed; i < len(part); i++ {
		if hash = hash<<1 + c.gear[part[i]]; hash < below {
			c.Reset()
			return n + i + 1, true
		}
	}
	c.hash = hash
	c.size += uint32(len(part))
	n += len(part)
	if c.size == c.params.Max {
		c.Reset()
		return n, true
	}
	return n, false
}

// skip passes over groups of eight bytes that hold no cut, and returns their length and the hash after them. It rolls two
// bytes at a time, so that the processor need not wait for the hash in between.
func skip(p []byte, gear *[256]uint64, hash, below uint64) (int, uint64) {
	n := 0
	for ; n < len(p)-7; n += 8 {
		group := (*[8]byte)(p[n : n+8])
		odd, even := roll(hash, gear[group[0]], gear[group[1]])
		if odd < below || even < below {
			break
		}
		if odd, even = roll(even, gear[group[2]], gear[group[3]]); odd < below || even < below {
			break
		}
		if odd, even = roll(even, gear[group[4]], gear[group[5]]); odd < below || even < below {
			break
		}
		if odd, even = roll(even, gear[group[6]], gear[group[7]]); odd < below || even < below {
			break
		}
		hash = even
	}
	return n, hash
}

// roll returns the hash after each of two bytes, whose numbers are a and b.
func roll(hash, a, b uint64) (first, second uint64) { return hash<<1 + a, hash<<2 + (a<<1 + b) }

// Reset goes back to the start of a chunk.
func (c *Cutter) Reset() { c.hash, c.size = 0, 0 }

// fillGear derives the 256 numbers of the rolling hash from a key.
func fillGear(gear *[256]uint64, key []byte) {
	var raw [256 * 8]byte
	blake3.DeriveKey("spokefs 2026-12-01 chunk cuts", key, raw[:])
	for i := range gear {
		gear[i] = binary.LittleEndian.Uint64(raw[i*8:])
	}
}
