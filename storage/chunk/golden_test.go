package chunk

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/spokefs/spokefs/internal/golden"
	"github.com/spokefs/spokefs/storage"
)

// TestGolden holds docs/internals/formats/chunk.md: cuts, names and frames that exist must stay readable,
// and cuts and names must stay the same.
func TestGolden(t *testing.T) {
	h := New(testKey)
	var out bytes.Buffer
	for _, p := range []Params{small, {FastCDC, 1000, 3000, 10_000}} {
		fmt.Fprintf(&out, "params %d %d %d %d\n", p.Algorithm, p.Min, p.Mean, p.Max)
		for _, c := range cut(h.Cutter(p), append(noise(1, 20_000), text(1, 5000)...), whole) {
			fmt.Fprintf(&out, "chunk %d %x\n", len(c), h.Chunk(c).Sum)
		}
	}
	fmt.Fprintf(&out, "node %x\n", h.Node([]byte("a node")).Sum)
	golden.Format(t, "testdata/golden.txt", out.Bytes())

	raw := bytes.Repeat([]byte("a frame that stays readable\n"), 20)
	const frame = "testdata/frame.zst"
	data := golden.File(t, frame, h.Seal(storage.Chunk, raw, nil).Data)
	got, err := h.Verify(storage.Blob{Ref: h.Chunk(raw), Kind: storage.Chunk, Form: storage.Zstd, Data: data}, nil)
	if err != nil || !bytes.Equal(got, raw) {
		t.Fatal(err)
	}
}
