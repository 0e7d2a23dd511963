package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/charmbracelet/x/ansi"

	"github.com/spokefs/spokefs/fabric/admin"
)

// topScreen is what 'spokefs top' shows.
type topScreen struct {
	now     admin.Activity
	history []admin.Activity // the last few, oldest first
	err     error            // of the last attempt to get one

	live, paused, byWait bool
	width, height        int // 0: no limit
}

const (
	topHistory  = 30 // intervals in a sparkline
	topJobs     = 5
	topProblems = 3
)

// with returns the screen with a newer activity.
func (s topScreen) with(a admin.Activity) topScreen {
	s.now, s.history = a, append(slices.Clone(s.history[max(0, len(s.history)+1-topHistory):]), a)
	return s
}

// perSecond converts a count during an activity to a rate.
func perSecond(a *admin.Activity, n int64) float64 {
	return float64(n) / max(a.Interval, time.Millisecond).Seconds()
}

func (s topScreen) bytesPerSecond(n int64) string { return size(int64(perSecond(&s.now, n))) + "/s" }

// sparkline draws the history of a rate, scaled to its peak.
func (s topScreen) sparkline(count func(*admin.Activity) int64) string {
	if !s.live {
		return ""
	}
	bars := []rune("▁▂▃▄▅▆▇█")
	rates := each(s.history, func(a admin.Activity) float64 { return perSecond(&a, max(0, count(&a))) })
	peak := max(slices.Max(rates), 1)
	return string(each(rates, func(r float64) rune { return bars[int(r/peak*float64(len(bars)-1))] }))
}

func percent(part, all int64) string {
	if all == 0 {
		return "-"
	}
	return fmt.Sprintf("%.1f%%", 100*float64(part)/float64(all))
}

// render returns the text of the screen. All text from the node goes through printable.
func (s topScreen) render() string {
	title := fmt.Sprintf("spokefs top: %s, last %v", printable(s.now.Node), s.now.Interval.Round(100*time.Millisecond))
	if s.paused {
		title += ", paused"
	}
	if s.live {
		title += "   (space: pause, w: sort, q: quit)"
	}
	lines := []string{title}
	if s.err != nil {
		lines = append(lines, "PROBLEM: no answer from the node; retrying: "+printable(s.err.Error()))
	}
	for _, f := range s.now.Findings[:min(len(s.now.Findings), topProblems)] {
		lines = append(lines, "PROBLEM: "+printable(f.Summary))
	}
	for _, rows := range [][][]string{s.summary(), s.protocols(), s.jobs(), s.hotPaths()} {
		if len(rows) > 1 {
			lines = append(append(lines, ""), s.columns(rows)...)
		}
	}
	if s.height > 0 {
		return strings.Join(each(lines[:min(len(lines), s.height)], func(l string) string { return ansi.Truncate(l, s.width, "…") }), "\n")
	}
	return strings.Join(lines, "\n") + "\n"
}

// columns aligns rows. If a line is too long, its last cell loses its beginning, which for a path says least.
func (s topScreen) columns(rows [][]string) (lines []string) {
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 4, 2, ' ', 0)
	for _, row := range rows {
		fmt.Fprintln(w, strings.Join(each(row[:len(row)-1], printable), "\t")+"\t")
	}
	w.Flush()
	for i, line := range strings.Split(text.String(), "\n")[:len(rows)] {
		last := printable(rows[i][len(rows[i])-1])
		if over := ansi.StringWidth(line+last) - s.width; s.width > 0 && over > 0 {
			last = ansi.TruncateLeft(last, over+1, "…")
		}
		lines = append(lines, strings.TrimRight(line+last, " "))
	}
	return lines
}

func (s topScreen) summary() [][]string {
	a := &s.now
	rows := [][]string{
		{"clients", s.bytesPerSecond(a.Read) + " read", s.bytesPerSecond(a.Written) + " written",
			s.sparkline(func(a *admin.Activity) int64 { return a.Read + a.Written })},
		{"cache", percent(a.Hits, a.Hits+a.Misses) + " hits", size(a.Cache.Bytes) + " of " + size(a.Cache.Limit), ""},
		{"waiting", fmt.Sprintf("%.2f readers", perSecond(a, int64(a.Waited))/float64(time.Second)), size(a.Unsynced) + " unsynced",
			s.sparkline(func(a *admin.Activity) int64 { return int64(a.Waited) })},
	}
	if l := a.Link; l != nil {
		rows = append(rows,
			[]string{"wan", s.bytesPerSecond(a.Received) + " down", s.bytesPerSecond(a.Sent) + " up",
				s.sparkline(func(a *admin.Activity) int64 { return a.Received + a.Sent })},
			[]string{
				"limits", rateLimit(l.Down.Rate) + " down", rateLimit(l.Up.Rate) + " up",
				"egress today " + egress(l.EgressToday, l.EgressLimit),
			})
	}
	return rows
}

func (s topScreen) protocols() [][]string {
	rows := [][]string{{"PROTOCOL", "REQUESTS/S", "FAILED/S", "READ", "WRITTEN", "MEAN TIME"}}
	for _, p := range s.now.Protocols {
		mean := "-"
		if p.Requests > 0 {
			mean = (p.Time / time.Duration(p.Requests)).Round(time.Microsecond).String()
		}
		rows = append(rows,
			[]string{p.Protocol, fmt.Sprintf("%.0f", perSecond(&s.now, p.Requests)), fmt.Sprintf("%.0f", perSecond(&s.now, p.Failed)),
				s.bytesPerSecond(p.Read), s.bytesPerSecond(p.Written), mean})
	}
	return rows
}

// jobs lists the jobs that have read most recently.
func (s topScreen) jobs() [][]string {
	type job struct {
		idle time.Duration
		row  []string
	}
	var all []job
	for _, r := range s.now.Jobs {
		for _, j := range r.Jobs {
			if j.ID != 0 {
				epoch := "-"
				if j.Epoch > 0 {
					epoch = fmt.Sprint(j.Epoch)
				}
				all = append(all,
					job{j.Idle, []string{fmt.Sprint(j.ID), j.Pattern, epoch, size(j.Read), percent(j.Hits, j.Opens),
						j.Waited.Round(time.Millisecond).String(), r.Namespace + ":" + j.Path}})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b job) int { return cmp.Compare(a.idle, b.idle) })
	rows := each(all[:min(len(all), topJobs)], func(j job) []string { return j.row })
	return slices.Insert(rows, 0, []string{"JOB", "PATTERN", "EPOCH", "READ", "HITS", "WAITED", "DATA SET"})
}

func (s topScreen) hotPaths() [][]string {
	hot := slices.Clone(s.now.Hot)
	if s.byWait {
		slices.SortStableFunc(hot, func(a, b admin.HotPath) int { return cmp.Compare(b.Waited, a.Waited) })
	}
	rows := [][]string{{"READ", "WAITED", "HOT PATH"}}
	for _, h := range hot {
		rows = append(rows, []string{s.bytesPerSecond(h.Bytes), h.Waited.Round(time.Millisecond).String(), h.Namespace + ":" + h.Path})
	}
	return rows
}
