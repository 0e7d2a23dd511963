package trainbench

import (
	"fmt"
	"html"
	"io"
	"strings"
)

// Geometry of the chart, in pixels.
const (
	chartWidth = 760
	margin     = 24
	plotLeft   = 230
	plotWidth  = 450
	barHeight  = 20
	barPitch   = 24
	rowGap     = 14
	lineHeight = 18
)

// Chart is a bar chart of AU per row and epoch.
type Chart struct {
	Setting   []string // lines below the title
	Rows      []Row
	Highlight string // rows whose name contains it stand out
}

// WriteSVG draws the report as a Chart.
func (r *Report) WriteSVG(out io.Writer) error {
	return Chart{Setting: r.setting(), Rows: r.Rows, Highlight: prefetchOn}.WriteSVG(out)
}

// WriteSVG draws the chart on its own background, so that it is legible on light and dark pages.
func (c Chart) WriteSVG(out io.Writer) error {
	const title, ink, faint = "Accelerator utilisation (higher is better)", "#1f2328", "#59636e"
	var b strings.Builder
	text := func(x, y, size int, color, attrs, s string) {
		fmt.Fprintf(&b, "<text x=\"%d\" y=\"%d\" font-size=\"%d\" fill=%q%s>%s</text>\n", x, y, size, color, attrs, html.EscapeString(s))
	}
	y := margin + 14
	text(margin, y, 17, ink, ` font-weight="bold"`, title)
	y += 4
	for _, line := range c.Setting {
		y += lineHeight
		text(margin, y, 12, faint, "", line)
	}
	top := y + 18
	bottom := top + rowGap
	for _, row := range c.Rows {
		bottom += len(row.Epochs)*barPitch + rowGap
	}
	bottom -= barPitch - barHeight
	for percent := 0; percent <= 100; percent += 25 {
		x := plotLeft + plotWidth*percent/100
		fmt.Fprintf(&b, "<path d=\"M%d %dV%d\" stroke=\"#e4e8ec\"/>\n", x, top, bottom)
		text(x, bottom+16, 11, faint, ` text-anchor="middle"`, fmt.Sprintf("%d %%", percent))
	}
	y = top + rowGap
	for _, row := range c.Rows {
		color, weight := "#9aa4af", ""
		if strings.Contains(row.Name, c.Highlight) {
			color, weight = "#0969da", ` font-weight="bold"`
		}
		text(margin, y+len(row.Epochs)*barPitch/2+3, 14, ink, weight, row.Name)
		for i, e := range row.Epochs {
			width, label := int(e.AU*plotWidth+0.5), fmt.Sprintf("%.0f %%", 100*e.AU)
			if e.CutShort() {
				label += " *"
			}
			if len(row.Epochs) > 1 {
				text(plotLeft-8, y+14, 11, faint, ` text-anchor="end"`, fmt.Sprintf("epoch %d", i+1))
			}
			fmt.Fprintf(&b, "<rect x=\"%d\" y=\"%d\" width=\"%d\" height=\"%d\" rx=\"2\" fill=%q/>\n", plotLeft, y, width, barHeight, color)
			text(plotLeft+width+6, y+15, 13, ink, weight, label)
			y += barPitch
		}
		y += rowGap
	}
	height := bottom + 16 + margin
	if cutShort(c.Rows) {
		text(margin, height-4, 11, faint, "", "* Measured over the first part of the epoch.")
		height += 14
	}
	_, err := fmt.Fprintf(out,
		`<svg xmlns="http://www.w3.org/2000/svg" width="%[1]d" height="%[2]d" viewBox="0 0 %[1]d %[2]d" `+
			`role="img" font-family="Helvetica, Arial, sans-serif">
<title>%[3]s</title>
<rect width="%[1]d" height="%[2]d" rx="8" fill="#ffffff"/>
%[4]s</svg>
`, chartWidth, height, title, b.String())
	return err
}
