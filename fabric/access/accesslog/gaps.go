package accesslog

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
)

// findGaps returns what is missing between and after the batches of one store, which are listed up to horizon.
func findGaps(objects []object, horizon time.Time) (gaps []admin.AccessEntry) {
	byNode := map[[2]string][]object{}
	for _, o := range objects {
		byNode[[2]string{o.site, o.node}] = append(byNode[[2]string{o.site, o.node}], o)
	}
	for _, all := range byNode {
		runs := splitRuns(all)
		for i, run := range runs {
			for j, o := range run[1:] {
				if missing := o.Seq - run[j].Seq - 1; o.Seq > run[j].Seq && missing > 0 {
					gaps = append(gaps, o.gap(run[j].Until, o.From, fmt.Sprintf("%d of the node's batches did not arrive", missing)))
				}
			}
			switch end := run[len(run)-1]; {
			case end.Last:
			case i+1 < len(runs):
				gaps = append(gaps, end.gap(end.Until, runs[i+1][0].From, "the node stopped abruptly, and its last entries may be lost"))
			case horizon.Sub(end.Until) > silence:
				gaps = append(gaps, end.gap(end.Until, horizon, "nothing has arrived from the node: it is cut off or lost"))
			}
		}
	}
	return gaps
}

// splitRuns groups the batches of one node, which are sorted by time, into runs that are sorted by number.
func splitRuns(objects []object) (runs [][]object) {
	place := map[uint64]int{}
	for _, o := range objects {
		i, ok := place[o.Run]
		if !ok {
			i, place[o.Run], runs = len(runs), len(runs), append(runs, nil)
		}
		runs[i] = append(runs[i], o)
	}
	for _, run := range runs {
		slices.SortFunc(run, func(a, b object) int { return cmp.Compare(a.Seq, b.Seq) })
	}
	return runs
}
