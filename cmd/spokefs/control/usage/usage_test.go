package usage

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"math"
	"os"
	"reflect"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/internal/golden"
	"github.com/spokefs/spokefs/storage/disk"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

const day = 24 * time.Hour

func node(name string, up time.Duration, down int64) admin.FabricNode {
	return admin.FabricNode{Name: name, Up: up, Download: &admin.Flow{Socket: down}, Upload: &admin.Flow{Socket: down / 10}}
}

func namespace(id, name string, bytes int64) admin.NamespaceInfo {
	return admin.NamespaceInfo{ID: id, Name: name, Bytes: bytes, Files: 1}
}

func TestTrafficIsCountedOnce(t *testing.T) {
	h := newHistory()
	for i, step := range []struct {
		what string
		node admin.FabricNode
		want int64
	}{
		{"earlier traffic is left out", node("west/a", 9*day, 5000), 0},
		{"growth", node("west/a", 9*day+time.Minute, 5100), 100},
		{"no answer", admin.FabricNode{Name: "west/a"}, 100},
		{"the next answer covers the gap", node("west/a", 9*day+3*time.Minute, 5300), 300},
		{"a restart with a lower counter", node("west/a", time.Second, 50), 350},
		{"a restart with a higher counter", node("west/a", time.Second, 1000), 1350},
		{"a new node counts from its start", node("west/b", time.Second, 50), 1400},
		{"an old node that is seen for the first time", node("west/c", day, 9000), 1400},
		{"a negative counter", node("west/c", day, -7), 1400},
		{"an overflow", node("west/c", day, math.MaxInt64), math.MaxInt64},
	} {
		h.add(Sample{Time: noon.Add(time.Duration(i) * time.Minute), Nodes: []admin.FabricNode{step.node}})
		if got := h.Spokes["west"]["2026-03-01"].Down; got != step.want {
			t.Fatalf("%s: got %d, want %d", step.what, got, step.want)
		}
	}
}

func TestHistoryIsBounded(t *testing.T) {
	h := newHistory()
	for i := range 100 {
		name := fmt.Sprint("daily-", i)
		h.add(Sample{
			Time:       noon.Add(time.Duration(i) * day),
			Namespaces: []admin.NamespaceInfo{namespace("1", "data", int64(i)), namespace(name, name, 1)},
			Nodes:      []admin.FabricNode{node(name+"/a", time.Second, 1)},
		})
	}
	r := h.report(nil)
	days := r.Namespaces[len(r.Namespaces)-1].Days
	if len(days) != keptDays || days[0].Bytes != 70 || r.Namespaces[len(r.Namespaces)-1].Before != 69 || days[keptDays-1].Day != r.Today {
		t.Errorf("the days up to %s are %v", r.Today, days)
	}
	if len(h.Namespaces) != keptDays+1 || len(h.Spokes) != keptDays || len(h.Nodes) != keptDays {
		t.Errorf("%d namespaces, %d spokes and %d nodes are kept", len(h.Namespaces), len(h.Spokes), len(h.Nodes))
	}

	crowd := Sample{Time: h.Sampled}
	for i := range 3 * maxNodes {
		crowd.Namespaces = append(crowd.Namespaces, namespace(fmt.Sprint(i), "many", 1))
		crowd.Nodes = append(crowd.Nodes, node(fmt.Sprintf("s%d/n%d", i%(2*maxSeries), i), time.Second, 1))
	}
	h.add(crowd)
	if len(h.Namespaces) != maxSeries || len(h.Spokes) != maxSeries || len(h.Nodes) != maxNodes {
		t.Errorf("%d namespaces, %d spokes and %d nodes are kept", len(h.Namespaces), len(h.Spokes), len(h.Nodes))
	}
}

func TestAReusedNameHasItsOwnHistory(t *testing.T) {
	h, now := newHistory(), []admin.NamespaceInfo{namespace("2", "data", 5)}
	h.add(Sample{Time: noon, Namespaces: []admin.NamespaceInfo{namespace("1", "data", 900)}})
	h.add(Sample{Time: noon.Add(day), Namespaces: now})
	want := []admin.NamespaceHistory{
		{Name: "data", Removed: true, Before: 900, Days: []admin.CapacityDay{{Day: "2026-03-01", Bytes: 900, Files: 1}}},
		{Name: "data", Days: []admin.CapacityDay{{Day: "2026-03-02", Bytes: 5, Files: 1}}},
	}
	if got := h.report(now).Namespaces; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// testHub has one namespace, and one spoke node that has run since the day before noon.
type testHub struct {
	dir   disk.Dir
	now   time.Time
	down  int64
	asked int
}

func (h *testHub) open() *Recorder {
	return Open(Deps{
		Dir: h.dir, Now: func() time.Time { return h.now }, Log: slog.New(slog.DiscardHandler),
		Namespaces: func(context.Context) ([]admin.NamespaceInfo, error) {
			return []admin.NamespaceInfo{namespace("00000000000000a1", "data", 4096)}, nil
		},
		Fabric: func(context.Context) (admin.Fabric, error) {
			h.asked++
			return admin.Fabric{Spokes: []admin.FabricNode{node("west/a", day+h.now.Sub(noon), h.down)}}, nil
		},
	})
}

// after lets an hour pass in which the node downloads some bytes, and returns the day's total.
func (h *testHub) after(t *testing.T, r *Recorder, down int64) int64 {
	h.now = h.now.Add(time.Hour)
	h.down += down
	report, err := r.Report(t.Context())
	must(t, err)
	return report.Spokes[0].Days[0].Down
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestRestartsAndTheStoredFormat(t *testing.T) {
	hub := &testHub{dir: disk.NewMem(), now: noon}
	stored := func() []byte {
		file, err := disk.ReadFile(hub.dir, fileName)
		must(t, err)
		return file
	}
	r := hub.open()
	hub.after(t, r, 1000)
	hub.after(t, r, 200)
	must(t, r.store())
	want := stored()
	golden.Format(t, "testdata/usage-history-v1-before", want)

	hub.after(t, r, 30) // the node crashes before it stores this sample
	if got := hub.after(t, hub.open(), 4); got != 234 {
		t.Errorf("after a crash the traffic is %d, want 234", got)
	}

	must(t, disk.WriteFile(hub.dir, fileName, bytes.Replace(want, []byte("4096"), []byte("4097"), 1)))
	if got := hub.after(t, hub.open(), 4); got != 0 {
		t.Errorf("a damaged file was used: the traffic is %d", got)
	}
	_, err := hub.dir.Stat(fileName + ".damaged")
	must(t, err)
}

func TestTheFileOfRelease060Opens(t *testing.T) {
	file, err := os.ReadFile("testdata/usage-history-v1")
	must(t, err)
	h, err := decode(file)
	must(t, err)
	if r := h.report(nil); r.Namespaces[0].Before != 4096 || r.Spokes[0].Days[0].Down != 200 {
		t.Errorf("got %+v", r)
	}
}

func TestACleanStopLosesNoTraffic(t *testing.T) {
	hub := &testHub{dir: disk.NewMem(), now: noon}
	r := hub.open()
	hub.after(t, r, 1000)
	r.AddLast(node("west/a", day+time.Hour, 1250))
	hub.down = 1300
	r.sampleAtStop(t.Context())
	if got := r.history.Spokes["west"]["2026-03-01"].Down; got != 300 {
		t.Errorf("the traffic is %d, want 300", got)
	}
}

func TestReadersShareASample(t *testing.T) {
	hub := &testHub{dir: disk.NewMem(), now: noon}
	r := hub.open()
	for range 3 {
		_, err := r.Report(t.Context())
		must(t, err)
	}
	if hub.asked != 1 {
		t.Errorf("the nodes were asked %d times", hub.asked)
	}
}

func runUntilTheEnd(t *testing.T, r *Recorder) {
	var running sync.WaitGroup
	running.Go(func() { r.Run(t.Context()) })
	t.Cleanup(running.Wait)
}

// 'spokefs hub init' creates its namespace while the recorder takes its first sample.
func TestGrowthOfANamespaceThatOpensAfterTheFirstSample(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		deps := (&testHub{dir: disk.NewMem(), now: noon}).open().deps
		deps.Now = time.Now
		deps.Namespaces = func(context.Context) ([]admin.NamespaceInfo, error) {
			switch age := time.Since(began); {
			case age < time.Second:
				return []admin.NamespaceInfo{{ID: "a", Name: "main"}}, nil
			case age < 10*time.Second:
				return []admin.NamespaceInfo{namespace("a", "main", 0)}, nil
			}
			return []admin.NamespaceInfo{namespace("a", "main", 4096)}, nil
		}
		r := Open(deps)
		runUntilTheEnd(t, r)
		time.Sleep(time.Minute)
		report, err := r.Report(t.Context())
		must(t, err)
		if n := report.Namespaces[0]; n.Before != 0 || n.Days[0].Bytes != 4096 {
			t.Errorf("got %+v", n)
		}
	})
}

func TestAHungNodeHoldsUpNoReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		deps := (&testHub{dir: disk.NewMem(), now: noon}).open().deps
		deps.Now = time.Now
		deps.Fabric = func(ctx context.Context) (admin.Fabric, error) {
			<-ctx.Done()
			return admin.Fabric{}, nil
		}
		r := Open(deps)
		runUntilTheEnd(t, r)
		for _, pause := range []time.Duration{time.Minute, sampleEvery + sampleTimeout - time.Minute} { // the second is during a sample
			time.Sleep(pause)
			began := time.Now()
			if report, err := r.Report(t.Context()); err != nil || len(report.Namespaces) != 1 || time.Since(began) != readerPatience {
				t.Errorf("got %+v, %v after %v", report, err, time.Since(began))
			}
		}
	})
}
