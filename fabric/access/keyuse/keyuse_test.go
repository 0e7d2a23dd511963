package keyuse

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"testing"
	"time"
)

func TestUsesAreReportedAtOnceAndThenRarely(t *testing.T) {
	now := time.Unix(1e9, 0)
	r := NewRecorder(func() time.Time { return now })
	expect := func(when string, failure error, want Report) {
		t.Helper()
		var got Report
		err := r.Flush(t.Context(), func(_ context.Context, report Report) error {
			got = report
			return failure
		})
		if !maps.Equal(got, want) || err != failure {
			t.Fatalf("%s: got %v and %v, want %v", when, got, err, want)
		}
	}
	r.Used("A")
	expect("the hub is away", errors.New("no hub"), Report{"A": 0})
	now = now.Add(time.Second)
	expect("the hub is back", nil, Report{"A": time.Second})
	r.Used("A")
	expect("a second use", nil, nil)
	now = now.Add(Precision)
	expect("later", nil, Report{"A": Precision})
	now = now.Add(Precision)
	expect("without a use", nil, nil)
	if len(r.keys) > 0 {
		t.Errorf("an idle key is kept: %v", r.keys)
	}
}

func TestManyKeysTakeSeveralReports(t *testing.T) {
	r := NewRecorder(time.Now)
	for i := range MaxReport + 1 {
		r.Used(fmt.Sprint("KEY", i))
	}
	var sizes []int
	for range 3 {
		err := r.Flush(t.Context(), func(_ context.Context, report Report) error {
			sizes = append(sizes, len(report))
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if fmt.Sprint(sizes) != fmt.Sprint([]int{MaxReport, 1}) {
		t.Errorf("the reports have %v keys", sizes)
	}
}
