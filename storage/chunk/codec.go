package chunk

import (
	"runtime"
	"slices"
	"sync"

	"github.com/klauspost/compress/zstd"

	"github.com/spokefs/spokefs/storage"
)

// Config configures a Codec.
type Config struct {
	// Workers limits the concurrent compressions, and the concurrent decompressions. Each worker costs about 2 MiB once
	// used. Default GOMAXPROCS.
	Workers int
}

// WithDefaults fills in the zero fields.
func (c Config) WithDefaults() Config {
	if c.Workers <= 0 {
		c.Workers = runtime.GOMAXPROCS(0)
	}
	return c
}

// Codec compresses and decompresses. Safe for concurrent use.
type Codec struct {
	enc *encoders
	// entropy also codes the blocks in which it finds no repeats. Few nodes need it, so it is made on first use.
	entropy *lazyEncoder
	dec     *zstd.Decoder
}

// lazyEncoder is behind a pointer so that a Codec stays comparable.
type lazyEncoder struct{ get func() *encoders }

// NewCodec returns a codec. It has no goroutines and needs no closing.
func NewCodec(cfg Config) *Codec {
	cfg = cfg.WithDefaults()
	dec, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(cfg.Workers),
		zstd.WithDecoderMaxMemory(storage.MaxRaw), zstd.WithDecoderMaxWindow(storage.MaxRaw),
		zstd.WithDecodeAllCapLimit(true))
	if err != nil {
		panic(err)
	}
	entropy := sync.OnceValue(func() *encoders { return newEncoders(cfg.Workers, true) })
	return &Codec{enc: newEncoders(cfg.Workers, false), entropy: &lazyEncoder{entropy}, dec: dec}
}

// Compress appends raw to dst as a zstd frame, or returns raw itself where that saves less than
// 3 %. dst may be nil; a capacity of len(raw) + len(raw)/64 + 64 avoids allocations.
func (c *Codec) Compress(dst, raw []byte) ([]byte, storage.Form) {
	return compressWith(c.enc, dst, raw)
}

func compressWith(enc *encoders, dst, raw []byte) ([]byte, storage.Form) {
	if len(raw) < smallest {
		return raw, storage.Raw
	}
	out := enc.encode(dst, raw)
	if worth(len(out)-len(dst), len(raw)) {
		return out, storage.Zstd
	}
	return raw, storage.Raw
}

// compressDense is Compress for an empty dst. It also shrinks bytes without repeats, in a form up to newest.
func (c *Codec) compressDense(dst, raw []byte, newest storage.Form) ([]byte, storage.Form) {
	if len(raw) < sampleLen {
		return compressWith(c.entropy.get(), dst, raw)
	}
	e := estimateOf(raw)
	if newest < storage.Planes || !e.favoursPlanes() {
		if e.whole > maxEstimate {
			return c.Compress(dst, raw)
		}
		return compressWith(c.entropy.get(), dst, raw)
	}
	// Only zstd sees repeats, such as rows of zeros. It is quick where there are none.
	out, form := c.Compress(dst, raw)
	if float64(len(out)) <= e.planes*float64(len(raw)) {
		return out, form
	}
	if form == storage.Zstd {
		dst = out[len(out):]
	}
	if planes := appendPlanes(dst, raw, e.layout); len(planes) < len(out) && worth(len(planes), len(raw)) {
		return planes, storage.Planes
	}
	return out, form
}

// smallest is the length below which no frame is worth its header.
const smallest = 32

// worth reports whether compressing size bytes to n saves enough to pay for decoding them.
func worth(n, size int) bool { return n*100 <= size*97 }

// Decompress returns the raw bytes of b. It checks their length against the Ref, but not their digest. The result's
// memory is as described at Verify.
func (c *Codec) Decompress(b storage.Blob, dst []byte) ([]byte, error) {
	n := int(b.Ref.Len)
	if n == 0 || b.Ref.Len > storage.MaxRaw {
		return nil, corrupt(b.Ref, "has an invalid length")
	}
	switch b.Form {
	case storage.Raw:
		if len(b.Data) != n {
			return nil, corrupt(b.Ref, "has %d bytes", len(b.Data))
		}
		return b.Data, nil
	case storage.Zstd:
		if len(b.Data) >= n {
			return nil, corrupt(b.Ref, "is longer compressed: %d bytes", len(b.Data))
		}
		if err := checkFrame(b.Data, uint64(n)); err != nil {
			return nil, corrupt(b.Ref, "is not a zstd frame: %v", err)
		}
		if cap(dst) < n {
			dst = make([]byte, 0, n)
		}
		raw, err := c.dec.DecodeAll(b.Data, dst[:0:n])
		if err != nil {
			return nil, corrupt(b.Ref, "does not decode: %v", err)
		}
		if len(raw) != n {
			return nil, corrupt(b.Ref, "decodes to %d bytes", len(raw))
		}
		return raw, nil
	case storage.Planes:
		if len(b.Data) >= n {
			return nil, corrupt(b.Ref, "is longer compressed: %d bytes", len(b.Data))
		}
		raw := slices.Grow(dst[:0], n)[:n]
		if err := decodePlanes(raw, b.Data); err != nil {
			return nil, corrupt(b.Ref, "does not decode: %v", err)
		}
		return raw, nil
	default:
		return nil, corrupt(b.Ref, "has unknown form %d", b.Form)
	}
}
