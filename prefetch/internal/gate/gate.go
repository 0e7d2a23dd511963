// Package gate decides which predictions are worth their bytes. The Gate learns online how likely a prediction
// is to be read. The Account of a data set enforces its mode's byte budget, and silences a model that wastes.
package gate

import (
	"math"

	"github.com/spokefs/spokefs/prefetch"
)

// Model names the source of a prediction. The values feed the features whose weights are saved.
type Model uint8

// Models bounds the values of Model.
const Models = 16

// Unbudgeted is the model whose own rule bounds its waste. Its bytes count neither against the budget of balanced mode nor for
// the waste guard, and the gate is not asked about them.
const Unbudgeted Model = 14

// Features describe a prediction.
type Features struct {
	Model   Model
	Context uint8  // defined by the model, such as the length of a sequential run
	Set     uint64 // identifies the data set across restarts; 0 outside data sets
	Kind    prefetch.Kind
	SizeLog uint8 // log2 of the file's size
}

const (
	// Weights is the size of the table that features are hashed into.
	Weights = 1 << 12
	// prior makes an unknown prediction 88 % likely: a model bids only when it has seen its pattern.
	prior = 2
	// The learning rate is constant because workloads change; the clamp lets a weight recover quickly.
	rate, maxWeight = 0.04, 2.5
	// One refused prediction in this many is admitted anyway, so that a model can prove itself again.
	explore = 64
	// Balanced mode asks for the probability leastNeed while the link has room, and for up to saturatedNeed more while it is full.
	leastNeed, saturatedNeed = 0.25, 0.3
	// highestNeed is the probability that frugal mode asks for.
	highestNeed = 0.75
)

// Gate is a logistic model over hashed features, and the price of the link.
type Gate struct {
	Weights [Weights]float32
	price   float64 // 0 while the link has room, up to 1 while it is saturated
	refused int     // predictions that were too unlikely; see explore
}

func (f Features) slots() [4]uint32 {
	slot := func(n, a, b uint64) uint32 {
		h := (n<<8 | uint64(f.Model)) * 0x9e3779b97f4a7c15
		h = (h ^ h>>29 ^ a) * 0xbf58476d1ce4e5b9
		h = (h ^ h>>32 ^ b) * 0x94d049bb133111eb
		return uint32(h >> 40 % Weights)
	}
	context := uint64(f.Context)
	return [4]uint32{
		slot(0, f.Set, context),
		slot(1, f.Set, context<<16|uint64(f.Kind)),
		slot(2, uint64(f.Kind), context),
		slot(3, f.Set, context<<8|uint64(f.SizeLog/2)),
	}
}

func (g *Gate) probability(slots [4]uint32) float64 {
	z := float64(prior)
	for _, i := range slots {
		z += float64(g.Weights[i])
	}
	return 1 / (1 + math.Exp(-z))
}

// Probability returns how likely the predicted bytes are to be read before they are evicted.
func (g *Gate) Probability(f Features) float64 { return g.probability(f.slots()) }

// Learn takes the outcome of one prediction.
func (g *Gate) Learn(f Features, used bool) {
	if f.Model == Unbudgeted {
		return
	}
	slots := f.slots()
	step := -g.probability(slots)
	if used {
		step++
	}
	for _, i := range slots {
		g.Weights[i] = max(-maxWeight, min(maxWeight, g.Weights[i]+float32(rate*step)))
	}
}

// Foretold takes a prediction that came true, whether or not it was admitted. A known order that is being refused cannot
// prove itself otherwise: what it offers first is what the job has passed.
func (g *Gate) Foretold(f Features) {
	if g.Probability(f) < highestNeed {
		g.Learn(f, true)
	}
}

// Reprice moves the price of the link towards its present state. It is called at regular intervals.
func (g *Gate) Reprice(saturated bool) {
	target := 0.0
	if saturated {
		target = 1
	}
	g.price += (target - g.price) / 8
}

// Admit reports whether a prediction is likely enough for the mode, at the present price of the link.
func (g *Gate) Admit(f Features, mode prefetch.Mode) bool {
	need := leastNeed + saturatedNeed*g.price
	switch mode {
	case prefetch.Eager:
		return true
	case prefetch.Frugal:
		need = highestNeed
	}
	if g.Probability(f) >= need {
		return true
	}
	g.refused++
	return g.refused%explore == 0
}
