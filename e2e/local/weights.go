package local

import (
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"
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

// Step returns weights in bf16 after a step of training, which moves about that share of them by one unit in the last place.
func Step(seed uint64, weights []byte, share float64) []byte {
	r := rand.New(rand.NewPCG(seed, 1))
	next := slices.Clone(weights)
	values := len(next) / 2
	for range int(share * float64(values)) {
		value := next[2*r.IntN(values):]
		binary.LittleEndian.PutUint16(value, binary.LittleEndian.Uint16(value)+uint16(2*r.IntN(2)-1))
	}
	return next
}
