package bench

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
)

// noPeer is the reason given when another server could not be measured.
const noPeer = "not installed, or not asked for"

// condition is one measurement of a benchmark, with its target.
type condition struct {
	what   string
	value  float64
	unit   string
	target float64
	most   bool   // the target is a maximum, not a minimum
	peer   bool   // it compares with another server
	absent string // why it could not be measured; empty if it was
}

// versus returns the condition that our rate is at least times a peer's. theirs is 0 if the peer is absent.
func versus(peer string, ours, theirs, times float64) condition {
	c := condition{what: "against " + peer, unit: "ratio", target: times, peer: true, absent: noPeer}
	if theirs > 0 {
		c.absent, c.value = "", ours/theirs
	}
	return c
}

// miss returns the shortfall as a fraction of the target. Zero or less means that the target is met.
func (c condition) miss() float64 {
	d := c.target - c.value
	if c.most {
		d = -d
	}
	if c.target == 0 {
		return d
	}
	return d / c.target
}

// measured formats the value with enough digits to distinguish it from the target.
func (c condition) measured() string {
	if s := number(c.value); s != number(c.target) || c.value == c.target {
		return s
	}
	return strconv.FormatFloat(c.value, 'f', 4, 64)
}

func (c condition) sign() string {
	if c.most {
		return "<="
	}
	return ">="
}

// cell formats the value for the manual, which shows no targets.
func (c condition) cell() string { return c.withUnit(number(c.value)) }

func (c condition) withUnit(value string) string {
	if c.absent != "" {
		return "not measured: " + c.absent
	}
	return strings.TrimSuffix(value+" "+c.unit, " ratio")
}

// cellWithTarget formats the value and its target. A value that misses the target is bold.
func (c condition) cellWithTarget() string {
	value := c.withUnit(c.measured())
	if c.absent == "" && c.miss() > 0 {
		value = "**" + value + "**"
	}
	return fmt.Sprintf("%s (%s%s)", value, c.sign(), number(c.target))
}

// number writes three digits, without an exponent.
func number(v float64) string {
	digits := 0
	for limit := 100.0; digits < 2 && v < limit && v != float64(int64(v)); limit /= 10 {
		digits++
	}
	return strconv.FormatFloat(v, 'f', digits, 64)
}

// figure is the result of one named benchmark, with its targets.
type figure struct {
	id         string
	what       string
	conditions []condition
	note       string // ends the line, as "voters=1": the figure is short whatever its value
}

// line formats the figure as one line, using its worst condition. The line notes a missing peer and
// counts the other conditions that could not be measured.
func (f figure) line() string {
	var worst *condition
	absent, unmeasured := false, 0
	for i := range f.conditions {
		c := &f.conditions[i]
		switch {
		case c.absent == "" && (worst == nil || c.miss() > worst.miss()):
			worst = c
		case c.absent != "" && c.peer:
			absent = true
		case c.absent != "":
			unmeasured++
		}
	}
	if worst == nil {
		c := f.conditions[0]
		return fmt.Sprintf("figure %s - %s target%s%s unmeasured: %s", f.id, c.unit, c.sign(), number(c.target), c.absent)
	}
	end := "ok"
	if worst.miss() > 0 || f.note != "" {
		end = "short"
	}
	if f.note != "" {
		end += " " + f.note
	}
	if unmeasured > 0 {
		end += fmt.Sprintf(" unmeasured=%d", unmeasured)
	}
	if absent {
		end += " peer absent"
	}
	return fmt.Sprintf("figure %s %s %s target%s%s %s", f.id, worst.measured(), worst.unit, worst.sign(), number(worst.target), end)
}

// row is a line of a table: what was measured, and what it is compared with.
type row struct {
	what  string
	cells []string
}

// table is rows under heads.
type table struct {
	title string
	heads []string
	rows  []row
}

func (t *table) add(what string, cells ...string) { t.rows = append(t.rows, row{what, cells}) }

func (t *table) markdown() string {
	var b strings.Builder
	fmt.Fprintf(&b, "| %s |\n|---%s|\n", strings.Join(t.heads, " | "), strings.Repeat("|---:", len(t.heads)-1))
	for _, x := range t.rows {
		fmt.Fprintf(&b, "| %s | %s |\n", x.what, strings.Join(x.cells, " | "))
	}
	return b.String()
}

// Report holds the results of a run.
type Report struct {
	machine string
	data    string
	figures []figure
	tables  []*table
}

// Lines returns one line per benchmark.
func (r *Report) Lines() []string {
	var out []string
	for _, f := range r.figures {
		out = append(out, f.line())
	}
	return out
}

// figure adds a benchmark's result, keeping the order of reportOrder.
func (r *Report) figure(f figure) {
	r.figures = append(r.figures, f)
	slices.SortFunc(r.figures, func(a, b figure) int { return slices.Index(reportOrder, a.id) - slices.Index(reportOrder, b.id) })
}

// setting returns the machine and the data, as a part of a Markdown page.
func (r *Report) setting() string { return fmt.Sprintf("%s\n\n%s\n", r.machine, r.data) }

// summary returns the setting and the table of figures, as a part of a Markdown page. head and cell give its last column.
func (r *Report) summary(head string, cell func(condition) string) string {
	var b strings.Builder
	b.WriteString(r.setting())
	fmt.Fprintf(&b, "\n| figure | condition | %s |\n|---|---|---:|\n", head)
	for _, f := range r.figures {
		id := f.id + ": " + f.what
		for _, c := range f.conditions {
			fmt.Fprintf(&b, "| %s | %s | %s |\n", id, c.what, cell(c))
			id = ""
		}
	}
	return b.String()
}

// WriteTo writes the summary and all details, as Markdown.
func (r *Report) WriteTo(w io.Writer) (int64, error) {
	var b strings.Builder
	b.WriteString(r.summary("measured (target)", condition.cellWithTarget))
	for _, t := range r.tables {
		fmt.Fprintf(&b, "\n**%s**\n\n%s", t.title, t.markdown())
	}
	fmt.Fprintf(&b, "\n```\n%s\n```\n", strings.Join(r.Lines(), "\n"))
	n, err := io.WriteString(w, b.String())
	return int64(n), err
}
