package local

import (
	"encoding/binary"
	"math"
	"math/rand/v2"
)

// Weights returns n bytes of normally distributed numbers, like those of a model: bf16 for width 2, and fp32 for 4.
func Weights(seed uint64, n, width int) []byte {
	r := rand.New(rand.NewPCG(seed, 0))
	p := make([]byte, 0, n+width)
	for len(p) < n {
		var value [4]byte
		binary.LittleEndian.PutUint32(value[:], math.Float32bits(float32(0.02*r.NormFloat64())))
		p = append(p, value[4-width:]...)
	}
	return p[:n]
}
