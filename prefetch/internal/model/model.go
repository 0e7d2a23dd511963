// Package model has the prediction models of the prefetch cache. A model is one file and one entry in Specs.
//
// A model sees what clients do as Events, and the data set as a View. It cannot reach another model, and it fetches
// nothing: it passes Wants to the planner's arbiter, which decides. docs/internals/planner.md explains the design.
package model

import (
	"time"

	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/extent"
	"github.com/spokefs/spokefs/prefetch/internal/follow"
	"github.com/spokefs/spokefs/prefetch/internal/format"
	"github.com/spokefs/spokefs/prefetch/internal/gate"
	"github.com/spokefs/spokefs/prefetch/internal/walk"
)

// Model predicts reads. An implementation embeds silent, and overrides the methods that it needs.
type Model interface {
	// Observe takes an event, and may add to its Claim. The event is reused afterwards.
	Observe(v View, e *Event)
	// Propose is called while the link has room. It offers wants, the most pressing first, until one is not Refused, and
	// returns that verdict. If urgent is set, it offers only what will be read within a few round trips.
	Propose(v View, urgent bool) Verdict
	// Outlook says whether a unit that this model fetched is still expected.
	Outlook(v View, unit int32) Outlook
	// Covers reports whether the model is fetching a file in its true order, which makes guesses about it useless.
	Covers(v View, f File) bool
	// Describe returns the pattern that the model sees, for reports, or "".
	Describe(v View) string
}

// silent is a model without any opinion.
type silent struct{}

func (silent) Observe(View, *Event)        {}
func (silent) Propose(View, bool) Verdict  { return Refused }
func (silent) Outlook(View, int32) Outlook { return Unknown }
func (silent) Covers(View, File) bool      { return false }
func (silent) Describe(View) string        { return "" }

// Kind is the type of an Event.
type Kind uint8

// The kinds of event. The first six are in the order in which one access causes them.
const (
	Arriving Kind = iota // a read of a large file, before the planner decides how to count it
	Visit                // a client begins a pass over a file
	Matched              // a visit to a data set has been compared with the known orders
	Counted              // the data set has taken it into its epochs
	Read                 // a read that counts for all units that it touches
	UnitRead             // the first read of Event.Unit in this visit

	EarlierVisit // the last visit to a file from before it was in the data set
	Waited       // an open or a read of a file has waited for the hub
	JumpMiss     // the first miss in a jump of a job that reads at random; Event.Sample is what the jump has read so far
	RowMiss      // the first miss in a learned row, which is Event.Sample
	RecordMiss   // a miss in a record, which is Event.Sample and has File as its entry
	Failed       // a fetch of some of the file's units has failed
	Listing      // a client has listed the directory that has the subdirectory Event.Ino
	Listed       // the result of View.List
	Parsed       // the result of View.Parse
	Step         // the arbiter is about to ask for wants
	Dispatched   // it has sent the urgent ones
	Tick
)

// Event is something that has happened in a data set.
type Event struct {
	What Kind
	prefetch.Access
	File     File
	Unit     int32
	Run      int64        // Arriving, Waited: the bytes that the reader has read in a row
	Sample   extent.Range // JumpMiss, RowMiss, RecordMiss
	Expected bool         // Matched: a known order expected the visit

	Entries  []walk.Entry    // Listed
	Complete bool            // Listed
	Members  []format.Member // Parsed, by offset

	Claim Claim
}

// Claim is what the models have found out about an access. It stays the same through all events of that access, except for
// what models add. That is how knowledge suppresses a guess without either model knowing the other.
type Claim struct {
	Indexed    bool // the file has an index, which tells the lengths of its parts
	Table      bool // it is a small table of which only narrow columns are read; set only for Waited
	Sequential bool // the read continues a stream
	Walked     bool // the visit is part of a walk through directories
	Sparse     bool // the reader skips most of the file, so no whole unit is worth fetching
	Striped    bool // it skips in a regular way, and not at random
	Probe      bool // the reader only looks, and will come back for the rest of the unit
	// If Only is not empty, the access counts only for the units that lie wholly within it.
	Only extent.Range
	// If Bounded is set, only Lead bytes beyond the read are worth a guess.
	Bounded bool
	Lead    int64
}

// Want is a unit that a model expects to be read.
type Want struct {
	Model   gate.Model
	Context uint8 // tells the gate the model's kinds of prediction apart
	Unit    int32
	// Distance is the number of visits until it is read. It may displace only what is read later.
	Distance int
	// Displaces lets it take the place of units that are still needed in this epoch.
	Displaces bool
	Rest      bool // a reader is fetching the start of the unit
	Guess     bool // it is dropped if a model Covers its file
	Paced     bool // it is part of a long transfer, which must not flood the link
	Bulk      bool // it may stay unread for long, so it gets room of its own
	Announced bool // its reader has shown that it will come, but has read too little to earn a budget
}

// Distances of units whose place in the order is not known.
const (
	ThisEpoch = Never - 1
	Never     = follow.Never // such a want gets only free space
)

// Verdict is what became of a Want.
type Verdict uint8

// The verdicts.
const (
	Refused Verdict = iota // not worth fetching: go on to the next
	Blocked                // no budget or space now: offer it again later
	Issued
)

// Outlook is what a model expects of a unit that it fetched.
type Outlook uint8

// The outlooks.
const (
	Unknown   Outlook = iota // the model's Spec decides
	Awaited                  // keep it, also beyond its lifetime
	Overtaken                // its reader has stopped short of it
)

// The lifetimes of fetched units.
const (
	// StaleAfter is the pause in the reads of a file after which predictions within it are given up.
	StaleAfter = 3 * time.Second
	// NextFiles is how long the prediction of a further file lasts.
	NextFiles = 30 * time.Second
)

// RevisitAfter is the pause after which opening a file again counts as a new visit. Loaders often open a file
// twice in a row, and an S3 client sends one request per range.
const RevisitAfter = 2 * time.Second
