package bench

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/trainbench"
)

// present adds the outcomes to the report, draws them, and puts them on the page.
func (c *copying) present() error {
	chart := trainbench.Chart{Title: "Time from a job's start until its checkpoint is safe (lower is better)", Unit: "s"}
	chart.Setting = []string{
		fmt.Sprintf("A PyTorch job reads %.0f %% of %d files of %d kB for %d epochs, at %d Mbit/s. Then it saves %s MB.",
			100*copyingShare, len(c.files), copyingFileSize/1000, copyingEpochs, copyingMbit, number(float64(c.checkpointSize())/1e6)),
		fmt.Sprintf("The data is in MinIO, %d ms away, behind the link on the left. All caches start empty.", copyingRTT),
	}
	t := &table{title: "Against copying", heads: []string{"Link and method", "First run, s", "Second run, s", "WAN MB of both"}}
	for _, mbit := range append(slices.Clone(c.links), besideHub) {
		group := trainbench.BarGroup{Name: linkName(mbit)}
		for _, v := range []variant{
			{wholeCopy, mbit, false}, {exactCopy, mbit, false}, clients[0].over(mbit),
			{exactCopy, mbit, true}, clients[1].over(mbit), clients[2].over(mbit),
		} {
			o, ok := c.outcomes[v]
			if !ok {
				continue
			}
			wan := number(float64(o.wan) / 1e6)
			if mbit == besideHub {
				wan = ""
			}
			name := v.way
			if v.inGuest {
				name += " (UML)"
				chart.Footnote = "UML: the job runs in user-mode Linux, which has the kernel's NFS client but is slower."
			}
			t.add(linkName(mbit)+": "+name, number(o.seconds[0]), number(o.seconds[1]), wan)
			ours := mbit != besideHub && strings.HasPrefix(name, "spokefs")
			group.Bars = append(group.Bars, trainbench.Bar{Name: name, Value: o.seconds[0], Highlight: ours})
		}
		chart.Groups = append(chart.Groups, group)
	}
	c.report.data, c.report.tables = strings.Join(chart.Setting, " "), append(c.report.tables, t)
	if slices.Contains(c.links, copyingMbit) {
		c.compareWithTargets()
	}
	unchanged := c.presentUnchanged()
	if err := c.draw(chart); err != nil || c.cfg.page == "" {
		return err
	}
	image, err := filepath.Rel(filepath.Dir(c.cfg.page), c.cfg.Chart)
	if err != nil {
		return err
	}
	return replace(c.cfg.page, fmt.Sprintf("![The first run's time with each method, over each link](%s)\n\n%s\n%s%s",
		image, t.markdown(), unchanged, c.report.setting()))
}

func atMost(what string, ratio, target float64) condition {
	return condition{what: what, value: ratio, unit: "ratio", target: target, most: true}
}

func (c *copying) compareWithTargets() {
	for _, client := range c.clients {
		whole := c.outcomes[variant{wholeCopy, copyingMbit, client.inGuest()}]
		exact := c.outcomes[variant{exactCopy, copyingMbit, client.inGuest()}]
		far, near := c.outcomes[client.over(copyingMbit)], c.outcomes[client.over(besideHub)]
		c.report.figures = append(c.report.figures, figure{
			id:   "copying-" + client.name,
			what: client.title + " at " + linkName(copyingMbit),
			conditions: []condition{
				atMost("the first run's time against the best copy", far.seconds[0]/min(whole.seconds[0], exact.seconds[0]), 0.75),
				atMost("the first run's time against the job at the hub", far.seconds[0]/near.seconds[0], 1.1),
				atMost("the bytes of both runs against the whole copy", float64(far.wan)/float64(whole.wan), 0.5),
			},
		})
	}
}
