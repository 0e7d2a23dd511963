package follow

import (
	"cmp"
	"slices"

	"github.com/spokefs/spokefs/prefetch/internal/order"
)

// A job may number its files in a way of its own. That is guessed from a random split, or derived from a whole epoch.
// It counts as learned once a sampler's order has been found with it.

// numberingTries is in how many epochs in a row a job's own numbering is sought. Not each of them need be whole.
const numberingTries = 6

// listed returns the indexes without the job's own.
func (o *Orders) listed() [][]int32 {
	if o.numbering == nil {
		return o.indexes
	}
	return o.indexes[:len(o.indexes)-1]
}

// seeksNumbering reports whether the present sample is searched for the job's numbering.
func (q *inquiry) seeksNumbering() bool { return q.heads < numberingTries || q.due() }

// newSplitSearch returns a search for a random split, or nil unless the sample has doubled since the last.
func (o *Orders) newSplitSearch(s *Set) *order.SplitSearch {
	size := s.searchSize()
	if len(o.sample) < 2*o.splitSearched || s.Records && !s.Rows {
		return nil
	}
	latest := o.sample[len(o.sample)-max(size, len(o.sample)/2):]
	u := &order.SplitSearch{Indexes: o.listed(), Latest: slices.Clone(latest), Own: o.numbering, Guessed: o.split}
	if s.Records {
		u.Indexes = u.Indexes[1:] // the first is the order of a pass
	}
	if o.splitSearched == 0 && len(o.lastEpoch) >= 4*size { // later searches do without, since it may be another job's
		u.Epoch = o.lastEpoch
	}
	o.splitSearched = len(o.sample)
	return u
}

// guess takes a split, and has the sample searched with it.
func (q *inquiry) guess(split *order.Split) {
	q.searchAgain()
	if q.split == nil { // the searches so far could not succeed
		q.heads = 0
	}
	q.split = split
}

// skipValidation drops the visits to held-out files with which a sample begins, since a seed shows in the first of training.
// Lightning reads a few batches of them before the first epoch.
func (q *inquiry) skipValidation() {
	if !q.split.TrainsOnMost() {
		return
	}
	first := slices.IndexFunc(q.sample, func(v order.Visit) bool { return q.split.Trains(v.File) })
	if first < 0 {
		first = len(q.sample)
	}
	if first >= minValidation {
		q.sample = q.sample[first:]
	}
}

// takeHeldOut takes a visit that no schedule expected, and reports whether it is part of a split's validation pass. That must
// not be searched: it would be found as the end of an epoch with the split's seed.
func (o *Orders) takeHeldOut(s *Set, file int32) bool {
	split := cmp.Or(o.split, o.ownSplit)
	if !split.TrainsOnMost() || split.Trains(file) {
		o.heldOutRun = 0
		return false
	}
	o.heldOutRun++
	if o.heldOutRun == minValidation && o.split == nil {
		files := split.HeldOut(len(o.numbering))
		o.expectValidation(s, files, nil).Seek(0, len(files)) // in any order
	}
	return o.heldOutRun >= minValidation && o.heldOutRun <= s.Files/2
}

// mayBeHeldOut reports whether an order could as well be the validation pass of a split, which no next seed follows.
func (o *schedule) mayBeHeldOut() bool {
	return o.shuffled() && o.found.Start >= o.Len()/2 && order.Popular(o.found.Seed)
}

// asOwnNumbering makes the index of an order the last of a search's, in place of all guesses and of an earlier job's numbering.
func (o *Orders) asOwnNumbering(job *Search, f order.Found) order.Found {
	job.Indexes = append(slices.Clip(o.listed()), job.Indexes[f.Index])
	f.Index = len(job.Indexes) - 1
	f.Learned = true
	return f
}

// heldOut returns the validation pass of a job whose numbering has just been learned: the rest of its last epoch, or else
// of its split.
func (o *Orders) heldOut(training *schedule) []int32 {
	if len(o.lastEpoch) == 0 && o.ownSplit != nil {
		return slices.Clone(o.ownSplit.HeldOut(training.Len()))
	}
	return slices.DeleteFunc(order.FilesOf(o.lastEpoch), training.Has)
}
