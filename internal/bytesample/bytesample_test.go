package bytesample

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"testing"
)

func TestOnlyNoiseIsUniform(t *testing.T) {
	looksRandom := func(p []byte) bool {
		counts, ok := Of(p)
		return ok && counts.IsUniform()
	}
	r := rand.New(rand.NewPCG(1, 1))
	for seed := range byte(100) {
		p := make([]byte, 16<<10+r.IntN(200<<10))
		rand.NewChaCha8([32]byte{seed}).Read(p)
		if !looksRandom(p) {
			t.Errorf("seed %d: noise does not look random", seed)
		}
		padded, labelled, weights := bytes.Clone(p), bytes.Clone(p), bytes.Clone(p)
		clear(padded[r.IntN(len(p)/2):][:len(p)/25])
		copy(labelled[r.IntN(len(p)/2):][:len(p)/10], bytes.Repeat([]byte(`{"label":17,"split":"train"}`), len(p)/28))
		for i := 0; i+4 <= len(weights); i += 4 {
			binary.LittleEndian.PutUint32(weights[i:], math.Float32bits(float32(r.NormFloat64())))
		}
		for name, p := range map[string][]byte{"4 % of zeros": padded, "10 % of text": labelled, "float32": weights} {
			if looksRandom(p) {
				t.Errorf("seed %d: %s looks random", seed, name)
			}
		}
	}
}
