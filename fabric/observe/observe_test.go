package observe

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/spokefs/spokefs/fabric"
)

// after ends a call as if it had begun some time ago.
func after(d time.Duration, op *Op, r Result) {
	c := op.Begin()
	c.began -= d
	c.End(r)
}

func TestCountsAddUpAcrossGoroutines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMeter(Config{})
		var calls sync.WaitGroup
		for range 100 {
			calls.Go(func() {
				op := m.Op("nfs", "read")
				after(Bounds[0], op, Result{Bytes: 10})
				after(Bounds[0]+1, op, Result{Outcome: Refused})
				after(time.Hour, op, Result{Outcome: Failed})
			})
		}
		calls.Wait()
		want := Counts{Protocol: "nfs", Name: "read", Calls: 300, Refused: 100, Failed: 100, Bytes: 1000, Time: 100 * (2*Bounds[0] + 1 + time.Hour)}
		want.Buckets[0], want.Buckets[1], want.Buckets[len(Bounds)] = 100, 100, 100
		if got := m.Counts(); len(got) != 1 || got[0] != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

func tracedMeter(sample float64) (*Meter, *tracetest.SpanRecorder) {
	spans := tracetest.NewSpanRecorder()
	return NewMeter(Config{Tracer: sdk.NewTracerProvider(sdk.WithSpanProcessor(spans)).Tracer(Scope), Sample: sample}), spans
}

func TestARequestThatIsNotTracedAllocatesNothing(t *testing.T) {
	unsampled, spans := tracedMeter(0)
	for name, m := range map[string]*Meter{"no meter": nil, "traces off": NewMeter(Config{}), "not sampled": unsampled} {
		op := m.Op("fuse", "read")
		if n := testing.AllocsPerRun(100, func() {
			c := op.Begin()
			ctx, step := StartStep(c.Context(context.Background()), "step")
			op.BeginIn(Inherit(context.Background(), ctx)).End(Result{})
			step.End(nil)
			c.End(Result{Bytes: 4096, Portal: "main", Ino: 7})
		}); n != 0 {
			t.Errorf("%s: %v allocations", name, n)
		}
	}
	if n := len(spans.Started()); n != 0 {
		t.Errorf("%d spans", n)
	}
}

func TestSlowOperationsAreLoggedWithinALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		m := NewMeter(Config{Log: slog.New(slog.NewJSONHandler(&log, nil)), PathOf: func(string, fabric.Ino) string { return "/dir" }})
		op := m.Op("fuse", "lookup")
		after(time.Hour, op, Result{})
		m.SetSlow(time.Second)
		after(time.Second-1, op, Result{})
		after(time.Hour, op, Result{Waits: true})
		if log.Len() > 0 {
			t.Fatalf("logged %s", &log)
		}
		for range maxSlowLines + 5 {
			after(time.Second, op, Result{})
		}
		<-time.After(time.Second)
		after(2*time.Second, op, Result{Outcome: Failed, Portal: "main", Ino: 7, Name: "a\nb", Err: errors.New("boom")})
		lines := strings.Split(strings.TrimSpace(log.String()), "\n")
		var last map[string]any
		if err := json.Unmarshal([]byte(lines[len(lines)-1]), &last); err != nil || len(lines) != maxSlowLines+1 {
			t.Fatalf("%v: %s", err, &log)
		}
		for key, want := range map[string]any{"op": "lookup", "took": "2s", "outcome": "failed", "path": "/dir/a\nb", "err": "boom", "not_logged": 5.0} {
			if last[key] != want {
				t.Errorf("%s is %v, want %v", key, last[key], want)
			}
		}
		if n := m.Counts()[0].Slow; n != maxSlowLines+6 {
			t.Errorf("%d slow operations counted", n)
		}
	})
}

func TestOnlyASampledParentIsContinued(t *testing.T) {
	const parent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-"
	m, spans := tracedMeter(1)
	op := m.Op(Hub, "Fetch")
	for _, header := range []string{"", "nonsense", parent + "00"} {
		if op.Continue(header).Traced() {
			t.Errorf("%q started a trace", header)
		}
	}
	op.Continue(parent + "01").End(Result{Name: "\xff"})
	span := spans.Ended()[0]
	if got := span.Parent().SpanID().String(); got != "b7ad6b7169203331" {
		t.Errorf("the parent is %s", got)
	}
	if got := span.Attributes()[1].Value.AsString(); got != "\uFFFD" {
		t.Errorf("the path is %q, which is not valid in OTLP", got)
	}
}

func BenchmarkCall(b *testing.B) {
	op := NewMeter(Config{}).Op("fuse", "read")
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			op.Begin().End(Result{Bytes: 4096})
		}
	})
}
