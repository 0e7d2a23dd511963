package story

import (
	"fmt"
	"strings"
	"time"
)

// Result is what one run of the job did.
type Result struct {
	From, To int // steps

	// StartUp is the time that the job took to load its program and build its model. The other times begin after it.
	StartUp    time.Duration
	FirstBatch time.Duration
	Stepping   time.Duration
	Wall       time.Duration // until the last checkpoint was durable, or the job was killed
	WANBytes   int64         // of IP, to and from the job's region

	weights              map[int]string // by step
	lastSaved            int
	stepEnded, saveBegan float64
	delays               []string // long waits between steps, and how long each checkpoint took
}

// longWait is in seconds.
const longWait = 0.05

func (r *Result) add(e event) {
	r.Wall = max(r.Wall, seconds(e.Time))
	switch e.Event {
	case "start":
		r.From, r.To, r.weights[e.Step] = e.Step, e.Step, e.Weights
	case "step":
		if r.To == r.From {
			r.FirstBatch = seconds(e.Time - e.Seconds)
		}
		if waited := e.Time - e.Seconds - r.stepEnded; waited > longWait {
			r.delays = append(r.delays, fmt.Sprintf("%.2f s before step %d", waited, e.Step))
		}
		r.stepEnded = e.Time
		r.To = e.Step
		r.Stepping += seconds(e.Seconds)
	case "saving":
		r.saveBegan = e.Time
		r.weights[e.Step] = e.Weights
	case "saved":
		r.lastSaved = e.Step
		r.delays = append(r.delays, fmt.Sprintf("%.2f s to save step %d", e.Time-r.saveBegan, e.Step))
	}
}

// Goodput is the share of the wall time that was spent on steps.
func (r *Result) Goodput() float64 { return r.Stepping.Seconds() / r.Wall.Seconds() }

// Row is one run on spokefs. Copied is the run on a local disk whose weights it must have, which takes the steps of all rows.
type Row struct {
	Name            string
	Spokefs, Copied *Result
}

// Report has the figures of a story.
type Report struct {
	Plan Plan
	Rows []Row
}

// String returns the report as Markdown.
func (r Report) String() string {
	const mib = 1 << 20
	var b strings.Builder
	shards := r.Plan.Imported + r.Plan.Written
	fmt.Fprintf(&b, "%d shards, %.0f MiB; a checkpoint every %d steps; links of %d Mbit/s.\n\n",
		shards, float64(shards*r.Plan.ShardBytes)/mib, r.Plan.CheckpointEvery, linkMbit)
	b.WriteString("| run | steps | goodput | first batch | WAN | wall time | start-up |\n|---|---|---:|---:|---:|---:|---:|\n")
	for _, row := range r.Rows {
		x := row.Spokefs
		fmt.Fprintf(&b, "| %s | %d to %d | %.1f %% | %.1f s | %.0f MiB | %.1f s | %.1f s |\n",
			row.Name, x.From, x.To, 100*x.Goodput(), x.FirstBatch.Seconds(),
			float64(x.WANBytes)/mib, x.Wall.Seconds(), x.StartUp.Seconds())
	}
	return b.String()
}
