package trainbench

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spokefs/spokefs/storage/transfer/bottleneck"
)

// Report is the result of a comparison.
type Report struct {
	Job        *Job   `json:"job,omitempty"` // nil for a trace
	Dataset    string `json:"dataset"`
	Files      int    `json:"files"`
	Bytes      int64  `json:"bytes"`
	Protocol   string `json:"protocol,omitempty"`
	Link       string `json:"link,omitempty"`
	CacheBytes int64  `json:"cache_bytes,omitempty"`
	Nodes      int    `json:"nodes,omitempty"` // if there are several, each with that link and cache
	Rows       []Row  `json:"rows"`
}

// Row is the result on one target.
type Row struct {
	Name        string  `json:"name"`
	ListSeconds float64 `json:"list_seconds"` // listing the data set before the first epoch
	Epochs      []Epoch `json:"epochs"`
}

// Epoch is the result of one pass over the data, or of a whole trace.
type Epoch struct {
	AU               float64  `json:"au"` // compute / (compute + stall), from 0 to 1
	Seconds          float64  `json:"seconds"`
	ComputeSeconds   float64  `json:"compute_seconds"`    // without the first step
	StallSeconds     float64  `json:"stall_seconds"`      // without the first step
	FirstWaitSeconds float64  `json:"first_wait_seconds"` // for the first batch, including any plan
	Steps            int      `json:"steps"`              // of a trace: reads
	TotalSteps       int      `json:"total_steps"`        // more than Steps if the epoch was cut short
	Bytes            int64    `json:"bytes"`              // read and checked
	HitRatio         *float64 `json:"hit_ratio,omitempty"`
	WANBytes         *int64   `json:"wan_bytes,omitempty"`

	// These are as in prefetch.Report. Limit is empty if the job has hardly waited.
	Spent map[string]time.Duration `json:"spent_ns,omitempty"`
	Limit string                   `json:"limit,omitempty"`
}

func (e *Epoch) setTimes(compute, stall, firstWait, total time.Duration) {
	e.ComputeSeconds, e.StallSeconds = compute.Seconds(), stall.Seconds()
	e.FirstWaitSeconds, e.Seconds = firstWait.Seconds(), total.Seconds()
	e.AU = 1
	if stall > 0 {
		e.AU = float64(compute) / float64(compute+stall)
	}
}

// CutShort reports whether a time limit ended the epoch early.
func (e Epoch) CutShort() bool { return e.Steps < e.TotalSteps }

func cutShort(rows []Row) bool {
	for _, row := range rows {
		for _, e := range row.Epochs {
			if e.CutShort() {
				return true
			}
		}
	}
	return false
}

// tooFewSteps reports whether the workers ask for a whole epoch at its start. AU leaves out the wait for the first batch, and
// can then be 100 % on any link.
func (r *Report) tooFewSteps() bool {
	return r.Job != nil && slices.ContainsFunc(r.Rows, func(row Row) bool {
		return len(row.Epochs) > 0 && row.Epochs[0].TotalSteps <= prefetchFactor*r.Job.Workers
	})
}

// setting describes the data, the job and the link, one line each.
func (r *Report) setting() []string {
	lines := []string{fmt.Sprintf("Trace: %d files, %s", r.Files, megabytes(r.Bytes))}
	if j := r.Job; j != nil {
		lines[0] = fmt.Sprintf("Workload %s: %d files, %s; %d × %d workers, batch %d, step %v; %s order, seed %d",
			j.Name, r.Files, megabytes(r.Bytes), j.Ranks, j.Workers, j.Batch, j.Step, j.Order, j.Seed)
		lines = append(lines, fmt.Sprintf("Accelerators: %d, which need %.0f MB/s in all", j.Ranks, float64(j.Ranks)*j.Demand()/1e6))
		if j.Subset < 1 {
			lines = append(lines,
				fmt.Sprintf("Each epoch reads %.0f %% of the files and shares %.0f %% of them with the next", 100*j.Subset, 100*j.Overlap))
		}
	}
	if r.Protocol != "" {
		link := "link not shaped"
		if r.Link != "" {
			link = "link " + strings.ReplaceAll(r.Link, ",", ", ")
		}
		lines = append(lines, fmt.Sprintf("Spoke: %s, %s; cold cache of %s (%.0f %% of the data)",
			strings.ToUpper(r.Protocol), link, megabytes(r.CacheBytes), 100*float64(r.CacheBytes)/float64(max(1, r.Bytes))))
	}
	if r.Nodes > 1 {
		lines = append(lines, fmt.Sprintf("Site: %d such nodes, which share their caches", r.Nodes))
	}
	return lines
}

func megabytes(n int64) string { return fmt.Sprintf("%.0f MB", float64(n)/1e6) }

// WriteText prints the report as a table.
func (r *Report) WriteText(out io.Writer) error {
	width := 0
	for _, row := range r.Rows {
		width = max(width, len(row.Name))
	}
	fmt.Fprintf(out, "%s\n\n", strings.Join(r.setting(), "\n"))
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "\tEPOCH\tAU\tHIT RATIO\tREAD\tWAN\tFIRST BATCH\tTIME\t")
	for _, row := range r.Rows {
		for i, e := range row.Epochs {
			hits, wan, note := "-", "-", ""
			if e.HitRatio != nil {
				hits = fmt.Sprintf("%.2f", *e.HitRatio)
			}
			if e.WANBytes != nil {
				wan = megabytes(*e.WANBytes)
			}
			if e.CutShort() {
				note = fmt.Sprintf("  cut short at %d %%", 100*e.Steps/e.TotalSteps)
			}
			fmt.Fprintf(w, "%-*s\t%d\t%.1f %%\t%s\t%s\t%s\t%.2f s\t%.1f s\t%s\n",
				width, row.Name, i+1, 100*e.AU, hits, megabytes(e.Bytes), wan, e.FirstWaitSeconds, e.Seconds, note)
		}
	}
	fmt.Fprintln(w, "\nAU is accelerator utilisation: compute time over run time, without the first step. Every byte was checked.")
	for _, row := range r.Rows {
		for i, e := range row.Epochs {
			if e.Limit != "" {
				fmt.Fprintf(w, "Epoch %d of %q was limited by %v.\n", i+1, row.Name, bottleneck.TimesOf(e.Spent))
			}
		}
	}
	if r.tooFewSteps() {
		fmt.Fprintln(w, "These epochs are too short to measure AU: much of their data is read before the first step. Use more --files.")
	}
	if cutShort(r.Rows) {
		fmt.Fprintln(w, "An epoch that was cut short is an estimate, and so are those after it; --off-limit 0 runs them in full.")
	}
	return w.Flush()
}
