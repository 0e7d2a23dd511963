package prefetch

import "github.com/spokefs/spokefs/fabric"

// Plan is the order in which a job will read files. Plans of one job queue up: each is the order that follows
// the one before.
type Plan struct {
	Job   string
	Files []PlanFile
	// Root is the directory after which a new data set is named. If 0, it is that of the first file.
	Root fabric.Ino
	// Unplanned, if set, withdraws the job's plans, and says why it reads below Root without one. Files is then ignored.
	// The reason "late" keeps the plans.
	// docs/internals/formats/plan.md lists the reasons.
	Unplanned string
}

// PlanFile is one entry of a Plan. A file may appear more than once.
type PlanFile struct {
	Ino, Parent fabric.Ino
	Size        int64
	// Len, if above 0, makes the entry a range of the file. Then all entries of the plan must be ranges.
	Off, Len int64
}
