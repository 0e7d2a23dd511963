package model

import (
	"time"

	"github.com/spokefs/spokefs/prefetch/internal/gate"
)

// Spec is all that the arbiter knows about a model.
type Spec struct {
	ID   gate.Model
	Name string // in reports
	// New returns an instance. It is nil for a second account of the model above, whose wants then name either.
	New func() Model
	// Shared gives the model one instance for all data sets, so that its state follows a file from one to another.
	Shared bool
	// Basic models run even if the planner is told not to look beyond the file that is being read.
	Basic bool

	// Lifetime is StaleAfter or NextFiles: how long a fetched unit may stay unread. With 0 it waits for its turn. Such a
	// model predicts much from one decision, so a refusal pauses it instead of skipping one unit.
	Lifetime time.Duration
	// Imminent keeps its unread units from being displaced during their lifetime.
	Imminent bool
	// Speculative models are paused while the data set does worse than it would with a simple cache.
	Speculative bool
	// Credit raises the budget of balanced mode by so many times the bytes that the job has read.
	Credit int64
}

// The IDs feed the gate's saved weights, so they are never renumbered. All are below gate.Models.
const (
	Stream gate.Model = iota
	Template
	Format
	Successor
	Walk
	FirstEpoch
	Epoch
	Order
	Plan
	Fill
	Stride
	Sample
	Trail
	_    // was a model for tiny files
	Rest = gate.Unbudgeted
)

// Specs lists the models in the order in which they see events and are asked for wants.
var Specs = []Spec{
	{ID: Stream, Name: "stream", New: func() Model { return &stream{} }, Shared: true, Basic: true, Lifetime: StaleAfter},
	{ID: Template, Name: "template", New: func() Model { return template{} }, Lifetime: StaleAfter},
	{ID: Format, Name: "format", New: newContainers, Shared: true, Lifetime: StaleAfter},
	{ID: Stride, Name: "stride", New: newStrides, Shared: true, Lifetime: NextFiles},
	{ID: Sample, Name: "sample", New: func() Model { return sample{} }, Basic: true, Lifetime: StaleAfter},
	{ID: Order, Name: "order", New: func() Model { return ordered{} }, Basic: true},
	{ID: Plan, Name: "plan"},
	{ID: Trail, Name: "trail", New: func() Model { return &trails{} }, Lifetime: NextFiles, Imminent: true},
	{ID: Successor, Name: "successor", New: newSuccessor, Shared: true, Lifetime: NextFiles, Imminent: true},
	{ID: Walk, Name: "walk", New: func() Model { return &walking{} }, Shared: true, Lifetime: NextFiles},
	{ID: Fill, Name: "fill", New: func() Model { return &fill{} }, Credit: 7},
	{ID: Epoch, Name: "epoch", New: func() Model { return &unread{} }, Speculative: true},
	{ID: FirstEpoch, Name: "listing", Speculative: true},
	{ID: Rest, Name: "rest", New: newBetting, Shared: true, Lifetime: NextFiles},
}

var byID = func() (specs [gate.Models]Spec) {
	for _, spec := range Specs {
		specs[spec.ID] = spec
	}
	return specs
}()

// SpecOf returns the Spec with an ID.
func SpecOf(id gate.Model) *Spec { return &byID[id] }
