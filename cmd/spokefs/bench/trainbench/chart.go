package trainbench

import (
	"fmt"
	"html"
	"io"
	"math"
	"strings"
)

// Geometry of the chart, in pixels.
const (
	chartWidth = 760
	margin     = 24
	plotLeft   = 250
	plotWidth  = 432
	barHeight  = 20
	barPitch   = 24
	rowGap     = 14
	lineHeight = 18
)

// Chart is a bar chart.
type Chart struct {
	Title    string
	Setting  []string // lines below the title
	Groups   []BarGroup
	Unit     string
	Footnote string
}

// BarGroup is bars that belong together.
type BarGroup struct {
	Name string
	Bars []Bar
}

// Bar is one value of a Chart.
type Bar struct {
	Name      string
	Value     float64
	Highlight bool
	Starred   bool // the footnote applies
}

// AUChart returns the chart of AU per row and epoch. Rows whose name contains highlight stand out.
func AUChart(rows []Row, highlight string, setting []string) Chart {
	c := Chart{Title: "Accelerator utilisation (higher is better)", Setting: setting, Unit: "%"}
	for _, row := range rows {
		group := BarGroup{Name: row.Name}
		for i, e := range row.Epochs {
			bar := Bar{Value: 100 * e.AU, Highlight: strings.Contains(row.Name, highlight), Starred: e.CutShort()}
			if len(row.Epochs) > 1 {
				bar.Name = fmt.Sprintf("epoch %d", i+1)
			}
			group.Bars = append(group.Bars, bar)
		}
		c.Groups = append(c.Groups, group)
	}
	if cutShort(rows) {
		c.Footnote = "* Measured over the first part of the epoch."
	}
	return c
}

// WriteSVG draws the report as a Chart.
func (r *Report) WriteSVG(out io.Writer) error {
	return AUChart(r.Rows, prefetchOn, r.setting()).WriteSVG(out)
}

// gridStep returns the distance between the lines of the axis, of which four cover all bars.
func (c Chart) gridStep() int {
	if c.Unit == "%" {
		return 25
	}
	longest := 1.0
	for _, group := range c.Groups {
		for _, bar := range group.Bars {
			longest = max(longest, bar.Value)
		}
	}
	return 5 * int(math.Ceil(longest/20))
}

// WriteSVG draws the chart on its own background, so that it is legible on light and dark pages.
func (c Chart) WriteSVG(out io.Writer) error {
	const ink, faint, bold = "#1f2328", "#59636e", ` font-weight="bold"`
	var b strings.Builder
	text := func(x, y, size int, color, attrs, s string) {
		fmt.Fprintf(&b, "<text x=\"%d\" y=\"%d\" font-size=\"%d\" fill=%q%s>%s</text>\n", x, y, size, color, attrs, html.EscapeString(s))
	}
	y := margin + 14
	text(margin, y, 17, ink, bold, c.Title)
	y += 4
	for _, line := range c.Setting {
		y += lineHeight
		text(margin, y, 12, faint, "", line)
	}
	top := y + 18
	bottom := top + rowGap
	for _, group := range c.Groups {
		bottom += len(group.Bars)*barPitch + rowGap
	}
	bottom -= barPitch - barHeight
	step := c.gridStep()
	for i := range 5 {
		x := plotLeft + plotWidth*i/4
		fmt.Fprintf(&b, "<path d=\"M%d %dV%d\" stroke=\"#e4e8ec\"/>\n", x, top, bottom)
		text(x, bottom+16, 11, faint, ` text-anchor="middle"`, fmt.Sprintf("%d %s", i*step, c.Unit))
	}
	y = top + rowGap
	for _, group := range c.Groups {
		text(margin, y+len(group.Bars)*barPitch/2+3, 14, ink, "", group.Name)
		for _, bar := range group.Bars {
			color, weight := "#9aa4af", ""
			if bar.Highlight {
				color, weight = "#0969da", bold
			}
			width, label := int(bar.Value/float64(4*step)*plotWidth+0.5), fmt.Sprintf("%.0f %s", bar.Value, c.Unit)
			if bar.Starred {
				label += " *"
			}
			if bar.Name != "" {
				text(plotLeft-8, y+14, 11, faint, ` text-anchor="end"`, bar.Name)
			}
			fmt.Fprintf(&b, "<rect x=\"%d\" y=\"%d\" width=\"%d\" height=\"%d\" rx=\"2\" fill=%q/>\n", plotLeft, y, width, barHeight, color)
			text(plotLeft+width+6, y+15, 13, ink, weight, label)
			y += barPitch
		}
		y += rowGap
	}
	height := bottom + 16 + margin
	if c.Footnote != "" {
		text(margin, height-4, 11, faint, "", c.Footnote)
		height += 14
	}
	_, err := fmt.Fprintf(out,
		`<svg xmlns="http://www.w3.org/2000/svg" width="%[1]d" height="%[2]d" viewBox="0 0 %[1]d %[2]d" `+
			`role="img" font-family="Helvetica, Arial, sans-serif">
<title>%[3]s</title>
<rect width="%[1]d" height="%[2]d" rx="8" fill="#ffffff"/>
%[4]s</svg>
`, chartWidth, height, html.EscapeString(c.Title), b.String())
	return err
}
