package planner

import (
	"math"
	"math/bits"
)

// Where neither epochs nor an order tell what is needed, a file is kept for its hit density: the visits that it can expect for
// the time that it takes up in the cache. Files are classed by their age, which is the data set's visits since their own
// last, and by their heat. Each class counts its visits beside those that it would have had by chance. The result acts like
// LRU, LFU or a cache that never evicts where one of them is right, and like a mixture where jobs differ.

const (
	ageClasses  = 44 // two for each doubling
	heatClasses = len(heatBounds) + 1

	// A visit adds visitHeat to a file's heat, which falls to 1/e in heatPasses times as many visits as there are files.
	visitHeat, heatPasses = 16, 3
	// densitySample is how many files are drawn to tell how large the classes are.
	densitySample = 128
	// An estimate begins with this many imagined visits, so that a few real ones do not sway it.
	agePrior, heatPrior = 4, 8
	// A file that missed needs this many times the hit density of a cached one to replace it. Smaller differences are mostly noise.
	densityLead = 1.2
	// minRate keeps the time that a file stays in a class finite.
	minRate = 1e-3
)

// heatBounds are the least heats of all classes but the first.
var heatBounds = [...]uint8{19, 29, 40, 56, 80, 112, 176}

// odds compares the visits to a class of files with those that were to be expected.
type odds struct{ visits, expected float64 }

// rate returns their ratio, after weight more expected visits at the prior rate.
func (o *odds) rate(prior, weight float64) float64 {
	return (o.visits + weight*prior) / (o.expected + weight)
}

func (o *odds) fade(keep float64) { *o = odds{o.visits * keep, o.expected * keep} }

// densities is what has been learned about the classes of one data set.
type densities struct {
	heat    []uint8 // by file, at its last visit; 0 if it has had none
	lost    float64 // moving average of the hit density of the units for which there was no room
	pending int     // visits since the last update

	unread odds // the files that have had no visit
	byAge  [ageClasses]odds
	byHeat [heatClasses]odds // expects what the files' ages explain
	byBoth [heatClasses][ageClasses]odds

	// These are worked out from the counts at each update.
	ageRate [ageClasses]float64              // the visits at each age, as a multiple of those by chance
	table   [heatClasses][ageClasses]float64 // the hit density of each class
}

// ageStep returns the width of the youngest classes, in visits.
func (s *dataSet) ageStep() uint32 { return uint32(min(max(len(s.files)/64, 2), 32)) }

// classOf returns the classes of a file that has been visited.
func (s *dataSet) classOf(n int32) (heat, age int) {
	for heat < len(heatBounds) && s.densities.heat[n] >= heatBounds[heat] {
		heat++
	}
	steps := (s.seq-s.files[n].lastSeq)/s.ageStep() + 2
	doublings := bits.Len32(steps) - 2
	return heat, min(2*doublings+int(steps>>doublings&1), ageClasses-1)
}

// hitDensity returns that of a unit's file. It is 1 for all files if the visits are random.
func (s *dataSet) hitDensity(u int32) float64 {
	n := s.units[u].file
	if s.densities.heat[n] == 0 {
		return s.densities.unread.rate(1, agePrior)
	}
	heat, age := s.classOf(n)
	return s.densities.table[heat][age]
}

// noteLoss takes the hit density of a unit that had to go or could not stay. It is infinite if no unit was found.
func (rt *retainer) noteLoss(s *dataSet, density float64) {
	if !math.IsInf(density, 1) {
		s.densities.lost += (density - s.densities.lost) / float64(min(64, 1+len(s.files)/4))
	}
}

// pressure returns how many times more the job would gain from more space than one that reads at random, and at least 1.
func (s *dataSet) pressure() float64 {
	if s.keepsToOrder() {
		return 1
	}
	return max(1, s.densities.lost)
}

// learnDensities takes a visit, before the file's age starts again.
func (rt *retainer) learnDensities(s *dataSet, n int32) {
	m := &s.densities
	left := float64(m.heat[n])
	if left == 0 {
		m.unread.visits++
	} else {
		heat, age := s.classOf(n)
		m.byAge[age].visits++
		m.byHeat[heat].visits++
		m.byBoth[heat][age].visits++
		left *= math.Exp(-float64(s.seq-s.files[n].lastSeq) / float64(heatPasses*len(s.files)))
	}
	m.pending++
	if m.pending >= min(max(len(s.files)/32, 4), 512) {
		rt.sampleClasses(s)
		m.update(float64(s.ageStep()) / float64(len(s.files)))
		m.fade(math.Exp(-float64(m.pending) / float64(max(len(s.files), 64))))
		m.pending = 0
	}
	m.heat[n] = uint8(min(math.Round(left)+visitHeat, math.MaxUint8))
}

// sampleClasses spreads the pending visits over the classes as chance would have.
func (rt *retainer) sampleClasses(s *dataSet) {
	m, draws := &s.densities, min(densitySample, len(s.files))
	share := float64(m.pending) / float64(draws)
	for i := range draws {
		n := int32((i*len(s.files) + rt.rand(len(s.files))) / draws) // one from each of equal parts
		if m.heat[n] == 0 {
			m.unread.expected += share
			continue
		}
		heat, age := s.classOf(n)
		m.byAge[age].expected += share
		m.byHeat[heat].expected += share * m.ageRate[age]
		m.byBoth[heat][age].expected += share
	}
}

// update works the table out again. step is the width of the youngest classes, as a share of the number of files.
func (m *densities) update(step float64) {
	rate := 1.0 // an age of which little is known is taken to be like the next higher one
	for age := ageClasses - 1; age >= 0; age-- {
		rate = m.byAge[age].rate(rate, agePrior)
		m.ageRate[age] = rate
	}
	// Heat never counts against a file. It would within an epoch, but that reverses at each turn.
	factor := 0.0
	for heat := range m.table {
		factor = max(factor, m.byHeat[heat].rate(1, heatPrior))
		m.updateRow(heat, factor, step)
	}
}

// updateRow works out the hit densities of one heat, whose files get factor times the visits that are usual at their age.
// A file that is not visited grows older, so the higher ages count too where they are worth waiting for.
func (m *densities) updateRow(heat int, factor, step float64) {
	var visits, stay float64 // that a file can expect from the next higher age on
	for age := ageClasses - 1; age >= 0; age-- {
		rate := max(minRate, m.byBoth[heat][age].rate(factor*m.ageRate[age], heatPrior))
		if visits < rate*stay {
			visits, stay = 0, 0
		}
		visited := -math.Expm1(-rate * step * float64(int(1)<<(age/2)))
		visits = visited + (1-visited)*visits
		stay = visited/rate + (1-visited)*stay
		m.table[heat][age] = visits / stay
	}
}

// fade forgets a part of all counts, so that a new phase can take over.
func (m *densities) fade(keep float64) {
	m.unread.fade(keep)
	for age := range m.byAge {
		m.byAge[age].fade(keep)
	}
	for heat := range m.byHeat {
		m.byHeat[heat].fade(keep)
		for age := range m.byBoth[heat] {
			m.byBoth[heat][age].fade(keep)
		}
	}
}
