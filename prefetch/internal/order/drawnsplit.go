package order

// Without a generator of its own, random_split draws from the global one, perhaps after a model's weights. Shuffling from
// every place in that stream would cost too much. But no draw of the training part picks a file that is held out, and a
// whole epoch shows some of those. So a wrong place is ruled out after a few draws.

const (
	// heldOutShare says that at least one file in so many is taken to be held out.
	heldOutShare = 25
	// Enough draws are tested for chance to pick decisivePicks of those files. minPicks is the least that will do.
	decisivePicks, minPicks = 64, 16
)

// drawnSplits is a search through the popular seeds' streams for the place at which a split was drawn.
type drawnSplits struct {
	streams streams
	files   int
	heldOut []bitmap // for each index
	apart   int      // chance picks one of them in so many draws
	tested  int      // draws from each place
}

// newDrawnSplits takes the first visits of an epoch. The search is empty if they tell too little.
func newDrawnSplits(indexes [][]int32, epoch []Visit) (d drawnSplits) {
	d.files = len(indexes[0])
	for _, index := range indexes {
		d.heldOut = append(d.heldOut, heldOutPlaces(epoch, index))
	}
	d.apart = d.files / max(1, d.heldOut[0].count())
	d.tested = min(d.files/2, decisivePicks*d.apart)
	if d.tested >= minPicks*d.apart && d.apart <= 16*heldOutShare {
		d.streams = popularStreams()
	}
	return d
}

// heldOutPlaces returns the files that an epoch has left out, or else its last ones, which are those of validation.
// If it has left out about half or more, other nodes have read them.
func heldOutPlaces(epoch []Visit, index []int32) bitmap {
	leftOut := len(index) - len(epoch)
	tooFewForSplit := leftOut < len(index)/heldOutShare
	readByOtherNodes := leftOut > len(index)*2/5
	if tooFewForSplit || readByOtherNodes {
		return placesOf(FilesOf(epoch[len(epoch)-len(epoch)/heldOutShare:]), index)
	}
	read, unread := placesOf(FilesOf(epoch), index), newBitmap(len(index))
	for place := range int32(len(index)) {
		if !read.has(place) {
			unread.set(place)
		}
	}
	return unread
}

// cost returns for how many seeds the test of one place counts in a budget.
func (d *drawnSplits) cost() int { return 1 + len(d.heldOut)*d.apart/heldOutShare }

// step tests the next places, and calls try with the shuffle from each that passes.
func (d *drawnSplits) step(try func(perm []int32)) {
	d.streams.advance(func(st *stream) {
		draws, ahead := make([]uint32, seedsPerStep+d.tested), st.generator
		ahead.Fill(draws)
		for at := range seedsPerStep {
			for _, heldOut := range d.heldOut {
				if d.avoids(draws[at:][:d.tested], heldOut) {
					from := st.generator
					from.Advance(at)
					try(from.Perm(d.files))
				}
			}
		}
		st.generator.Advance(seedsPerStep)
		st.taken += seedsPerStep
	})
}

// avoids reports whether the first draws of a shuffle pick hardly any of some files. A few of those may be of training
// after all, such as a last batch that was dropped.
func (d *drawnSplits) avoids(draws []uint32, files bitmap) bool {
	picks := 0
	for i, draw := range draws {
		if !files.has(int32(uint32(i) + draw%uint32(d.files-i))) {
			continue
		}
		if picks*4*d.apart > i {
			return false
		}
		picks++
	}
	return true
}
