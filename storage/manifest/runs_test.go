package manifest

import (
	"fmt"
	"slices"
	"testing"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
)

// A chunk's run does not depend on where a walk begins, and an insertion changes only the runs next to it.
func TestRunsSurviveAnEdit(t *testing.T) {
	const chunks, length = 4000, 8
	h := chunk.New([32]byte{1})
	var refs []storage.Ref
	for i := range chunks + 1 {
		refs = append(refs, h.Ref(storage.Chunk, fmt.Appendf(nil, "%08d", i)))
	}
	runsOf := func(refs []storage.Ref, step int64) map[storage.Ref]storage.Ref {
		var extents []Extent
		for i, ref := range refs {
			extents = append(extents, Extent{Off: int64(i) * length, Len: length, Ref: ref})
		}
		size := int64(len(refs)) * length
		tree, err := Build(h, size, extents)
		if err != nil {
			t.Fatal(err)
		}
		nodes := map[storage.Ref]Node{}
		for _, b := range tree.Nodes {
			raw, _ := h.Verify(b, nil)
			nodes[b.Ref], _ = Decode(raw)
		}
		runs := map[storage.Ref]storage.Ref{}
		for off := int64(0); off < size && err == nil; off += step {
			err = WalkRuns(func(ref storage.Ref) (Node, error) { return nodes[ref], nil }, tree.Root, size, off, step, func(e Extent, first storage.Ref) bool {
				runs[e.Ref] = first
				return true
			})
		}
		if err != nil || len(runs) != len(refs) {
			t.Fatalf("%d chunks: %v", len(runs), err)
		}
		return runs
	}
	whole, pieces := runsOf(refs[1:], 1<<30), runsOf(refs[1:], 50)
	edited := runsOf(slices.Insert(slices.Clone(refs[1:]), 1000, refs[0]), 1<<30)
	starts, moved := 0, 0
	for ref, first := range whole {
		if pieces[ref] != first {
			t.Fatalf("%v is in two runs", ref)
		}
		if ref == first {
			starts++
		}
		if edited[ref] != first {
			moved++
		}
	}
	if mean := chunks / starts; mean < 12 || mean > 18 || moved > 64 {
		t.Errorf("a run has %d chunks on average, and the edit has moved %d", mean, moved)
	}
}
