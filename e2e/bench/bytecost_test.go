package bench

import (
	"context"
	"slices"
	"testing"
)

func TestReleasesTakeTurnsAndTheMedianCounts(t *testing.T) {
	b := &bench{cfg: Config{Turns: 3, Log: t.Output()}, report: &Report{}}
	ours, baseline := &release{}, &release{}
	var order []*release
	path := dataPath{name: "x", target: 0.7, measure: func(r *release, _ context.Context) (byteCost, error) {
		order = append(order, r)
		return byteCost{spoke: []float64{6, 10, 20, 18, 1, 10}[len(order)-1], bucket: 100, seconds: 1}, nil
	}}
	if err := b.comparePath(t.Context(), path, [2]*release{ours, baseline}, &table{}); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(order, []*release{ours, baseline, baseline, ours, ours, baseline}) {
		t.Error("the releases did not take turns")
	}
	if got := b.report.Lines()[0]; got != "figure cpu-x 0.60 ratio target<=0.70 ok" {
		t.Error(got)
	}
}
