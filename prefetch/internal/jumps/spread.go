package jumps

import (
	"cmp"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch/internal/extent"
	"github.com/spokefs/spokefs/prefetch/internal/recent"
)

// A validation file often lies beside those for training, and is read in order. Its samples must not be numbered with the
// others, and say nothing about the epochs.

const (
	// minSpread is how many samples of a file show how it is read.
	minSpread = 8
	// Of shuffled samples, 56 % lie more than a quarter of the file from the one before.
	farIfShuffled, farIfOrdered = 0.4, 0.2
)

// spread tells the shuffled files of a data set from the others. The zero value is ready.
type spread struct {
	files    map[fabric.Ino]fileSpread
	shuffled fabric.Ino // the last file that was seen to be; 0 if none
}

type fileSpread struct {
	last int64        // offset of its last sample
	far  recent.Share // of its samples that lay more than a quarter of the file from the one before
}

func (sp *spread) add(sample extent.Range, fileSize int64) {
	if sp.files == nil {
		sp.files = map[fabric.Ino]fileSpread{}
	}
	f := sp.files[sample.Ino]
	f.far.Add(max(sample.Off-f.last, f.last-sample.Off) > fileSize/4, 64)
	f.last = sample.Off
	sp.files[sample.Ino] = f
	if f.far.Count >= minSpread && f.far.Value > farIfShuffled {
		sp.shuffled = sample.Ino
	}
}

// unshuffled reports whether a file has not shown itself to be shuffled, although another has.
func (sp *spread) unshuffled(ino fabric.Ino) bool {
	return sp.shuffled != 0 && sp.shuffled != ino && sp.files[ino].far.Value < farIfOrdered
}

// ordered is unshuffled, once there have been enough samples to be sure.
func (sp *spread) ordered(ino fabric.Ino) bool {
	return sp.unshuffled(ino) && sp.files[ino].far.Count >= minSpread
}

// adjoin reports whether jumps make up a few long ranges: most of their bytes continue another jump.
func adjoin(jumps []extent.Range) bool {
	jumps = slices.Clone(jumps)
	slices.SortFunc(jumps, func(a, b extent.Range) int { return cmp.Or(cmp.Compare(a.Ino, b.Ino), cmp.Compare(a.Off, b.Off)) })
	var all, continuing int64
	var last extent.Range // the one that reaches furthest
	for _, jump := range jumps {
		all += jump.Len
		if jump.Ino == last.Ino && jump.Off <= last.End()+2*extent.MinPage {
			continuing += max(0, jump.End()-last.End())
		}
		if jump.Ino != last.Ino || jump.End() > last.End() {
			last = jump
		}
	}
	return continuing*3 > all*2
}
