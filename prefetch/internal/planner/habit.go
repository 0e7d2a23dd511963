package planner

import (
	"math"

	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/recent"
)

// What is worth keeping of a data set depends on when its files come again. The planner measures that beside its
// models, and keeps files by their hit density where the reads are not epochs.

// habit is how a job comes back to its files.
type habit uint8

const (
	// inEpochs means that it reads the same files once in each epoch. Those still to be read are kept.
	inEpochs habit = iota
	// returnsSoon means that the files read last are the most likely to come again.
	returnsSoon
	noPattern
)

// returns measures the visits to files that were read before, and holds the habit that they show.
type returns struct {
	distinct int          // files read so far
	soon     recent.Share // the share of repeated visits that an LRU cache of the data set's share would have served
	expected recent.Share // the share of visits to files that the epoch model was waiting for
	habit    habit        // as judged after the latest visit
	stay     float64      // the visits for which that LRU cache would keep a file
}

const (
	// minReturns is how many repeated visits are needed to judge by them.
	minReturns = 8
	// mostlySoon is the share of early returns above which epochs are ruled out at any size of the cache.
	mostlySoon = 0.85
	// clearLead is by how much LRU must beat a cache that never evicts before epochs are ruled out.
	clearLead = 0.15
	// betFrom is the share of the files still unread in the first epoch that must fit before any of them is fetched. It is the
	// hit ratio that the bet can win, whereas it can lose a whole cache of bytes at any share.
	betFrom = 0.33
	// These shares of a job's visits must be expected for its files to be kept by epoch, and to be fetched freely.
	expectedToKeep, expectedToFetch = 0.65, 0.9
)

// noteReturn takes a visit before the epoch model does. gap is the number of visits since the file's last.
func (ob *observer) noteReturn(s *dataSet, n int32, gap uint32) {
	r := &s.returns
	window := min(max(len(s.files)/4, 16), 4096)
	if s.epochs.Number > 1 && s.epochs.Visited < len(s.files) {
		r.expected.Add(s.epochs.Residual(n) || s.epochs.Read(n), window)
	}
	if s.epochs.Last[n] == 0 || s.files[n].visits == 1 { // after a restart, the gap is not known
		r.distinct = min(r.distinct+1, len(s.files))
		r.adjustStay(math.Inf(1), s.filesThatFit(), window)
		return
	}
	r.adjustStay(float64(gap), s.filesThatFit(), window)
	r.soon.Add(float64(gap) < r.stay, window)
}

// endEpoch takes the number of files that an epoch has read. If it left out many that were read before, the next may read
// yet another part, so the epoch model has to prove itself again.
func (r *returns) endEpoch(visited int) {
	if share := float64(visited) / float64(max(r.distinct, 1)); share < expectedToFetch {
		r.expected = recent.Share{Value: share, Count: minReturns}
	}
}

// adjustStay takes the gap before a visit. The distinct files among T visits are the mean of all gaps, each cut off at T,
// and an LRU cache keeps a file for the T at which they fill it.
func (r *returns) adjustStay(gap, fit float64, window int) {
	r.stay = min(max(r.stay+2*(fit-min(gap, r.stay))/float64(window), fit), 4*fit)
}

// keepsToOrder reports whether the job's schedules tell when its files come again.
func (s *dataSet) keepsToOrder() bool { return s.returns.habit == inEpochs || s.forecast().Trusted() }

// fewShards is how many shards show an epoch, if they are an eighth of the set. Each worker streams one for a long time, and
// the link would idle until they all want the next.
const fewShards = 4

// shards reports whether the files have a format that loaders stream. Of other large files, such as the parts of a
// checkpoint, a node often reads only a few.
func (s *dataSet) shards() bool { return s.Kind == prefetch.Tar || s.Kind == prefetch.Parquet }

// confident reports whether there have been enough regular reads to fetch for the epoch model.
func (s *dataSet) confident() bool {
	if s.epochs.Confident() {
		return true
	}
	return s.shards() && s.epochs.Regular() && s.epochs.Visited >= max(fewShards, len(s.files)/8)
}

// mayGuess reports whether more of the files that the epoch model expects may be fetched. In the first epoch nothing
// tells a job that reads all files from one that reads a part, and the first kind is worth the risk. A weak guess is not
// worth it for large files, where it saves one round trip for many bytes.
func (s *dataSet) mayGuess() bool {
	r := s.returns
	if s.epochs.Number == 1 && !s.worthBet() {
		return false
	}
	if s.forecast().MovingWindow() || s.epochs.Repeating() && !s.fits() {
		return false
	}
	asExpected := r.expected.Value >= expectedToFetch
	if r.expected.Count < minReturns {
		asExpected = s.epochs.Number == 1 || r.distinct*20 >= len(s.files)*19
	}
	cheapGuess := s.fits() || !s.largeFiles() && s.account.Spare() > 0
	return r.habit == inEpochs && (asExpected || cheapGuess)
}

// worthBet reports whether a first epoch has had hardly any repeats, and the cache holds enough of what it has not read.
func (s *dataSet) worthBet() bool {
	r, unread := s.returns, float64(len(s.files)-s.epochs.Visited)
	return r.soon.Count <= 1+r.distinct/10 && s.filesThatFit()/s.parts.Coverage() >= betFrom*unread
}

// fits reports whether the data set's share of the cache holds all of it.
func (s *dataSet) fits() bool { return s.share >= s.bytes }

// filesThatFit returns how many of the data set's files its share of the cache holds.
func (s *dataSet) filesThatFit() float64 {
	return float64(s.share) / float64(s.meanSize())
}

// judgeHabit returns the habit that the latest visits show.
func (s *dataSet) judgeHabit() habit {
	r := s.returns
	known, lead := r.soon.Count >= minReturns && !s.fits(), r.soon.Value-s.staticHits()
	mostlyExpected := r.expected.Count < minReturns || r.expected.Value > expectedToKeep
	switch {
	case known && (r.soon.Value > mostlySoon || lead > clearLead):
		return returnsSoon
	case s.epochs.Regular() && mostlyExpected && !s.fallsBack():
		return inEpochs
	}
	return noPattern
}

// staticHits returns the share of the repeated visits that a cache would serve which never evicts.
func (s *dataSet) staticHits() float64 { return s.filesThatFit() / float64(max(s.returns.distinct, 1)) }
