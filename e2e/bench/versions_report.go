package bench

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/trainbench"
)

// withoutDeltas names the baseline of the step "versions".
const withoutDeltas = "spokefs without deltas"

// present adds the publications to the report, and draws the large model's.
func (v *versions) present() error {
	t := &table{title: "A new version of a model", heads: []string{
		"Versions", "Values changed", "MB", "Share sent", "Share received", "Seconds", "CPU s/GB: writer, hub, reader", "GETs/GB",
	}}
	for _, pair := range slices.Concat(smallPairs, largePairs) {
		changed, err := v.changedValues(pair)
		if err != nil {
			return err
		}
		t.add(pair.title, append([]string{fmt.Sprintf("%.3f", changed)}, v.ours[pair].cells()...)...)
		if old, ok := v.baseline[pair]; ok {
			t.add(pair.title+", without deltas", append([]string{""}, old.cells()...)...)
		}
	}
	t.add(largePair.title+", both sites beside the hub", append([]string{""}, v.besideHub.cells()...)...)
	ours := v.ours[largePair]
	bars := []trainbench.Bar{
		{Name: "spokefs", Value: ours.seconds, Highlight: true}, {Name: withoutDeltas, Value: v.baseline[largePair].seconds},
	}
	for _, tool := range []string{rcloneCopy, rsyncCopy} {
		if p, ok := v.copies[tool]; ok {
			t.add(largePair.title+", "+tool, slices.Concat([]string{""}, p.cells()[:4], []string{"", ""})...)
			bars = append(bars, trainbench.Bar{Name: tool, Value: p.seconds})
		}
	}
	v.report.tables = append(v.report.tables, t, v.tableOfPins())
	v.compareWithTargets()
	return v.draw(trainbench.Chart{
		Title: "From the start of a save until another region has loaded the model (lower is better)", Unit: "s",
		Setting: []string{
			fmt.Sprintf("A Llama of %s MB in bf16, one step after the last version, at a learning rate of 1e-6.",
				number(float64(ours.size)/1e6)),
			"Each site is 60 ms and 256 Mbit/s from the hub, and has the last version.",
		},
		Groups: []trainbench.BarGroup{{Bars: bars}},
	})
}

func (v *versions) tableOfPins() *table {
	t := &table{title: "A new version at a site that has pinned its directory", heads: []string{
		"Versions", "Seconds to save", "Seconds more until it is cached", "Seconds to load", "To load it again", "MB that the load fetched",
	}}
	for _, pair := range largePairs {
		a := v.pinned[pair]
		t.add(pair.title, number(a.saving), number(a.late), number(a.load), number(a.warmLoad), number(float64(a.fetched)/1e6))
	}
	return t
}

// changedValues returns the share of the values that differ between two versions. Their files have one layout.
func (v *versions) changedValues(pair versionPair) (float64, error) {
	earlier, err := os.ReadFile(filepath.Join(v.models, pair.earlier, "model.safetensors"))
	if err != nil {
		return 0, err
	}
	later, err := os.ReadFile(filepath.Join(v.models, pair.later, "model.safetensors"))
	if err != nil {
		return 0, err
	}
	changed, values := 0, min(len(earlier), len(later))/2
	for i := range values {
		if [2]byte(earlier[2*i:]) != [2]byte(later[2*i:]) {
			changed++
		}
	}
	return float64(changed) / float64(values), nil
}

func (p publication) share(bytes int64) float64 { return float64(bytes) / float64(p.size) }

func (p publication) cells() []string {
	gb := float64(p.size) / 1e9
	return []string{
		number(1000 * gb), fmt.Sprintf("%.3f", p.share(p.up)), fmt.Sprintf("%.3f", p.share(p.down)), number(p.seconds),
		fmt.Sprintf("%.1f, %.1f, %.1f", p.cpu[0]/gb, p.cpu[1]/gb, p.cpu[2]/gb), number(float64(p.gets) / gb),
	}
}

func (v *versions) compareWithTargets() {
	add := func(id string, pair versionPair, conditions ...condition) {
		v.report.figures = append(v.report.figures, figure{id: "versions-" + id, what: pair.title, conditions: conditions})
	}
	for i, pair := range smallPairs {
		p := v.ours[pair]
		add(fmt.Sprint("bytes-", i+1), pair,
			atMost("the share sent", p.share(p.up), pair.target), atMost("the share received", p.share(p.down), pair.target))
	}
	add("time", largePair, atMost("the time against that without deltas", v.ours[largePair].seconds/v.baseline[largePair].seconds, 0.2))
	for i, pair := range largePairs {
		a := v.pinned[pair]
		add(fmt.Sprint("pin-", i+1), pair,
			atMost("the time until it is cached, against 2 s and the shard's transfer", a.late/(2+a.transfer), 1),
			atMost("the percentage that the load fetched", 100*float64(a.fetched)/float64(a.size), 0.1))
	}
	ours, old := v.ours[unrelatedPair], v.baseline[unrelatedPair]
	add("unrelated", unrelatedPair,
		atMost("the bytes against those without deltas", float64(ours.up+ours.down)/float64(old.up+old.down), 1.01),
		atMost("the CPU time against that without deltas", (ours.cpu[0]+ours.cpu[1]+ours.cpu[2])/(old.cpu[0]+old.cpu[1]+old.cpu[2]), 1.05))
}
