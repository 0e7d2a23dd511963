package planner

import (
	"math"

	"github.com/spokefs/spokefs/prefetch/internal/gate"
)

// What is worth keeping of a data set depends on when its files come again. The planner measures that beside its
// models, and falls back on a simple rule where the reads are not epochs.

// habit is how a job comes back to its files.
type habit uint8

const (
	// inEpochs means that it reads the same files once in each epoch. Those still to be read are kept.
	inEpochs habit = iota
	// returnsLate means that a file comes again only after it would have left an LRU cache. What is cached stays.
	returnsLate
	// returnsSoon means that the files read last are the most likely to come again. They are kept.
	returnsSoon
	// unpredictable leaves the files to the cache's own policy.
	unpredictable
)

// average is a moving average. Its first values count equally.
type average struct {
	value float64
	count int
}

func (a *average) add(yes bool, window int) {
	a.count = min(a.count+1, window)
	x := 0.0
	if yes {
		x = 1
	}
	a.value += (x - a.value) / float64(a.count)
}

// returns measures the visits to files that were read before.
type returns struct {
	distinct int     // files read so far
	soon     average // the share of repeated visits that an LRU cache of the data set's share would have served
	often    average // the same for a cache of the files that were visited most often
	expected average // the share of visits to files that the epoch model was waiting for
	habit    habit

	reached [256]int // by count of visits, the files that have reached it
}

const (
	// minReturns is how many repeated visits are needed to judge by them.
	minReturns = 8
	// mostlySoon is the share of early returns above which nothing but recency is worth going by.
	mostlySoon = 0.85
	// clearLead is by how much LRU must beat a cache that never evicts before epochs are ruled out.
	clearLead = 0.15
	// slightLead is by how much recency or frequency must beat such a cache to be followed.
	slightLead = 0.05
	// These shares of a job's visits must be expected for its files to be kept by epoch, and to be fetched freely.
	expectedToKeep, expectedToFetch = 0.65, 0.9
)

// noteReturn takes a visit before the epoch model does. gap is the number of visits since the file's last.
func (s *dataSet) noteReturn(n int32, gap uint32) {
	r := &s.returns
	window := min(max(len(s.files)/4, 16), 4096)
	if s.epochs.Number > 1 && s.epochs.Visited < len(s.files) {
		r.expected.add(s.epochs.Residual(n) || s.epochs.Read(n), window)
	}
	visits := s.files[n].visits
	r.reached[visits]++
	if visits == math.MaxUint8 { // the file's count starts again
		for i := range r.reached {
			r.reached[i] = max(0, r.reached[i]-1)
		}
	}
	if s.epochs.Last[n] == 0 || visits == 1 { // after a restart, the gap is not known
		r.distinct = min(r.distinct+1, len(s.files))
		return
	}
	r.soon.add(float64(gap) < s.filesThatFit(), window)
	ahead := r.reached[visits] - 1
	tied := r.reached[visits-1] - ahead
	rank := ahead + tied*int(n%16)/16 // the file's number breaks ties
	r.often.add(float64(rank) < s.filesThatFit(), window)
}

// keepsToOrder reports whether the job's schedules tell when its files come again.
func (s *dataSet) keepsToOrder() bool { return s.returns.habit == inEpochs || s.orders.trusted() }

// mayGuess reports whether more of the files that the epoch model expects may be fetched. In the first epoch nothing
// tells a job that reads all files from one that reads a part, and the first kind is worth the risk. A weak guess is not
// worth it for large files, where it saves one round trip for many bytes.
func (s *dataSet) mayGuess() bool {
	r := &s.returns
	asExpected := r.expected.value >= expectedToFetch
	if r.expected.count < minReturns {
		asExpected = s.epochs.Number == 1 || r.distinct*20 >= len(s.files)*19
	}
	return r.habit == inEpochs && (asExpected || s.fits() || !s.largeFiles() && s.account.Spare() > 0)
}

// fits reports whether the data set's share of the cache holds all of it.
func (s *dataSet) fits() bool { return s.share >= s.bytes }

// filesThatFit returns how many of the data set's files its share of the cache holds.
func (s *dataSet) filesThatFit() float64 {
	return float64(s.share) / float64(s.meanSize())
}

// judgeHabit returns the habit that the latest visits show. A cache that never evicts serves a share of the repeated
// visits that equals its share of the files, so that is what LRU has to beat. The cache's own policy favours the
// files that are read most often.
func (s *dataSet) judgeHabit() habit {
	r := &s.returns
	static := s.filesThatFit() / float64(max(r.distinct, 1))
	known := r.soon.count >= minReturns
	otherwise := unpredictable
	if known && r.soon.value > r.often.value && !s.fits() && !s.proven {
		otherwise = returnsSoon
	}
	switch {
	case known && r.soon.value > mostlySoon && !s.fits():
		return returnsSoon
	case known && r.soon.value > static+clearLead:
		return otherwise
	case s.epochs.Regular() && (r.expected.count < minReturns || r.expected.value > expectedToKeep):
		return inEpochs
	case known && (r.soon.value < 0.9*min(static, 1) || max(r.soon.value, r.often.value) < static+slightLead && !s.fits()):
		return returnsLate
	}
	return otherwise
}

// updateHabit hands the held units to the cache's own policy once that knows better.
func (p *Planner) updateHabit(s *dataSet) {
	s.returns.habit = s.judgeHabit()
	if s.retains() || s.scattered() || s.onePass() {
		s.unretained = 0
		return
	}
	// A few odd visits, such as those of a validation pass, must not cost a job that had epochs its cache.
	grace := 1
	if s.proven {
		grace = max(16, len(s.files)/8)
	}
	if s.unretained++; s.unretained != grace {
		return
	}
	s.proven = false
	for i := len(s.held) - 1; i >= 0; i-- {
		un := &s.units[s.held[i]]
		if un.flags&inFlight == 0 && (un.flags&spare != 0 || un.model == gate.Listing || un.model == gate.Epoch) {
			p.letGo(s, s.held[i], Unhold)
		}
	}
}
