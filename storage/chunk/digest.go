package chunk

import (
	"sync"

	"github.com/klauspost/cpuid/v2"
	"github.com/zeebo/blake3"

	"github.com/spokefs/spokefs/internal/traffic/slicing"
	"github.com/spokefs/spokefs/storage"
)

// avx512Throttles is set for Xeons of the Skylake family. There AVX-512 slows all other work by more than it speeds up hashing.
var avx512Throttles = cpuid.CPU.VendorID == cpuid.Intel && cpuid.CPU.Family == 6 && cpuid.CPU.Model == 85

// digester computes the digests of one key.
type digester struct {
	slicing.Key
	avx2 *sync.Pool // of *blake3.Hasher; nil if the widest instructions are used
}

func newDigester(key slicing.Key, avoidAVX512 bool) digester {
	d := digester{Key: key}
	if avoidAVX512 {
		d.avx2 = &sync.Pool{New: func() any {
			h, _ := blake3.NewKeyed(key[:]) // it fails only for a key of another length
			return h
		}}
	}
	return d
}

func (d digester) ref(p []byte) storage.Ref {
	r := storage.Ref{Len: uint32(len(p))}
	switch {
	case len(p) == 0:
	case d.avx2 == nil:
		r.Sum = d.Sum(p)
	default:
		h := d.avx2.Get().(*blake3.Hasher)
		h.Reset()
		h.Write(p)
		h.Sum(r.Sum[:0])
		d.avx2.Put(h)
	}
	return r
}
