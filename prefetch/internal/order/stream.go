package order

import (
	"slices"

	"github.com/spokefs/spokefs/internal/randperm"
)

const (
	// streamDepth is how many draws of a popular seed are tried. A model's initialisation takes one or two for each
	// weight, so the most popular seeds get favouredShare times as many.
	streamDepth, favouredShare = 1 << 23, 8
	favouredSeeds              = 3
)

var popularSeeds = []uint32{42, 0, 1, 1234, 123, 1337, 2, 3, 7, 10, 12345, 3407, 2023, 2024, 2025, 2026}

// Popular reports whether many scripts use a seed.
func Popular(seed uint32) bool { return slices.Contains(popularSeeds, seed) }

// stream is a search through the draws of one generator.
type stream struct {
	generator randperm.Generator
	taken     int  // draws that have been tried
	share     int  // its weight beside the other streams, in speed and in depth
	continues bool // it begins at the seed of the epoch before
}

// streams are searched side by side.
type streams []stream

func popularStreams() (all streams) {
	for i, seed := range popularSeeds {
		st := stream{generator: randperm.NewGenerator(seed), share: 1}
		if i < favouredSeeds {
			st.share = favouredShare
		}
		all = append(all, st)
	}
	return all
}

// advance lets search take draws from the stream that is furthest behind its share, and drops that at its end.
func (all *streams) advance(search func(*stream)) {
	list, behind := *all, 0
	for i := range list {
		if a, b := &list[i], &list[behind]; a.taken*b.share < b.taken*a.share {
			behind = i
		}
	}
	st := &list[behind]
	search(st)
	if st.taken >= st.share*streamDepth {
		*all = slices.Delete(list, behind, behind+1)
	}
}
