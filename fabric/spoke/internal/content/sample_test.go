package content

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"testing"
)

func TestOnlyChunksLikeOneThatDidNotCompressArePassedOver(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	weights := func() (p []byte) {
		for range 16<<10 + r.IntN(64<<10) {
			p = binary.LittleEndian.AppendUint16(p, uint16(math.Float32bits(float32(0.02*r.NormFloat64()))>>16))
		}
		return p
	}
	for range 50 {
		var f compressionFilter
		if f.isHopeless(weights()) {
			t.Fatal("the first chunk gets no attempt")
		}
		f.noteAttempt(weights(), false)
		if !f.isHopeless(weights()) {
			t.Error("weights get another attempt")
		}
		padded, labelled := weights(), weights()
		clear(padded[r.IntN(len(padded)/2):][:len(padded)/10])
		copy(labelled[r.IntN(len(labelled)/2):][:len(labelled)/5], bytes.Repeat([]byte(`{"label":17,"split":"train"}`), len(labelled)/28))
		for name, p := range map[string][]byte{"a tenth of zeros": padded, "a fifth of text": labelled, "a short chunk": weights()[:100]} {
			if f.isHopeless(p) {
				t.Errorf("%s gets no attempt", name)
			}
		}
		dense := compressionFilter{dense: true}
		dense.noteAttempt(weights(), false)
		if dense.isHopeless(weights()) {
			t.Error("weights get no attempt although the link is the limit")
		}
		if f.noteAttempt(padded, true); f.isHopeless(weights()) {
			t.Error("a chunk gets no attempt after one that has compressed")
		}
	}
}
