package slurm

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/internal/plural"
)

// counts is what a spoke has done for all of its clients since it started.
type counts struct {
	Started time.Time     `json:"started"`
	Read    int64         `json:"read_bytes"`
	Hits    int64         `json:"hits"`   // reads of chunks
	Misses  int64         `json:"misses"` // including chunks that were already on their way
	Waited  time.Duration `json:"waited_ns"`
}

func countsOf(s *admin.Status) *counts {
	c := &counts{Started: s.Time.Add(-s.Up)}
	for _, n := range s.Namespaces {
		if n.Spoke != nil {
			c.Read += n.Spoke.Read
			c.Hits += n.Spoke.Hits
			c.Misses += n.Spoke.Misses + n.Spoke.Late
			c.Waited += n.Spoke.Waited
		}
	}
	return c
}

// report returns the lines for a job's user. pins are the job's warm-ups as the epilog found them.
func report(j Job, r record, pins []admin.WarmJob, after *counts) []string {
	lines := []string{fmt.Sprintf("spokefs: job %d on %s", j.ID, escape(j.Node))}
	if r.Problem != "" {
		lines = append(lines, "nothing was pinned: "+escape(r.Problem))
	}
	for _, p := range r.Paths {
		lines = append(lines, fmt.Sprintf("%q: %s", p.Path, outcome(p, pins)))
	}
	lines = append(lines, fmt.Sprint("the start of the job was delayed by ", r.Delayed.Round(time.Millisecond)))
	return append(lines, usage(r.Before, after)...)
}

func outcome(p pathRecord, pins []admin.WarmJob) string {
	pin, found := byID(pins, p.WarmJob)
	switch {
	case p.Problem != "":
		return "not pinned: " + escape(p.Problem)
	case !found:
		return "the pin was not found when the job ended"
	case pin.Error != "":
		return "the pin failed while the job ran: " + escape(pin.Error)
	}
	text := fmt.Sprintf("pinned %s, %s", plural.Count(pin.Files, "file"), mebibytes(pin.Bytes))
	if pin.OverBudget > 0 {
		text += fmt.Sprintf("; %d more did not fit the budget", pin.OverBudget)
	}
	if p.Late {
		text += "; the job started before they were all cached"
	}
	return text
}

func usage(before, after *counts) (lines []string) {
	if before == nil || after == nil {
		return []string{"there are no figures, because the spoke did not answer"}
	}
	const jitter = time.Second // Started is computed from two readings of the clock
	if after.Started.Sub(before.Started) > jitter || after.Hits < before.Hits || after.Misses < before.Misses {
		lines = append(lines, "the spoke has restarted, and the figures begin there")
		before = &counts{}
	}
	ratio := "no reads reached the cache"
	if hits, misses := after.Hits-before.Hits, after.Misses-before.Misses; hits+misses > 0 {
		ratio = fmt.Sprintf("hit ratio %.3f", float64(hits)/float64(hits+misses))
	}
	return append(lines,
		fmt.Sprintf("read %s, %s, waited %v for the hub",
			mebibytes(after.Read-before.Read), ratio, (after.Waited-before.Waited).Round(time.Millisecond)),
		"these figures include other jobs that ran on this node at the same time")
}

func mebibytes(n int64) string { return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20)) }

// escape keeps a text on one line, and from acting on a terminal.
func escape(text string) string {
	quoted := strconv.Quote(text)
	return strings.NewReplacer(`\"`, `"`, `\\`, `\`).Replace(quoted[1 : len(quoted)-1])
}
