package trainbench

import (
	"bytes"
	"context"
	"encoding/xml"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/internal/randperm"
)

// slowClient serves a data set from memory; every read takes a fixed time.
type slowClient struct {
	data    *Dataset
	latency time.Duration
}

func slowTarget(d *Dataset, latency time.Duration) Target {
	return Target{Name: "slow", Connect: func() (Client, error) { return slowClient{d, latency}, nil }}
}

func (slowClient) Close() error { return nil }

func (c slowClient) List(context.Context, string) (files, dirs []string, err error) {
	for _, f := range c.data.Files {
		files = append(files, f.Path)
	}
	return files, nil, nil
}

func (c slowClient) Open(_ context.Context, name string, _ bool) (Handle, error) {
	i := slices.IndexFunc(c.data.Files, func(f *File) bool { return c.data.Name+"/"+f.Path == name })
	return slowHandle{c, c.data.Files[i]}, nil
}

type slowHandle struct {
	slowClient
	file *File
}

func (h slowHandle) ReadAt(p []byte, off int64) (int, error) {
	time.Sleep(h.latency)
	return h.file.Reader().ReadAt(p, off)
}

// On a fake clock, AU must be what arithmetic gives.
func TestUtilisation(t *testing.T) {
	for _, c := range []struct {
		workers        int
		latency, limit time.Duration
		au             float64
		steps          int
	}{
		{1, 10 * time.Millisecond, 0, 1, 23},
		{1, 40 * time.Millisecond, 0, 0.25, 23},
		{4, 40 * time.Millisecond, 0, 1, 23},
		{2, 40 * time.Millisecond, 0, 0.5, 23},
		{1, 40 * time.Millisecond, 200 * time.Millisecond, 0.25, 5},
	} {
		synctest.Test(t, func(t *testing.T) {
			j, d := small(t, "reference")
			j.Workers, j.Batch, j.Step, j.Transfer = c.workers, 1, 10*time.Millisecond, 1<<20
			row, err := j.Run(t.Context(), d, slowTarget(d, c.latency), RunOptions{Limit: c.limit})
			if err != nil {
				t.Fatal(err)
			}
			if e := row.Epochs[1]; math.Abs(e.AU-c.au) > 1e-9 || e.Steps != c.steps || e.FirstWaitSeconds != c.latency.Seconds() {
				t.Errorf("%+v: got %+v", c, e)
			}
		})
	}
}

func TestWorkersStayTwoBatchesAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j, d := small(t, "reference")
		j.Batch, j.Step, j.Transfer = 1, time.Second, 1<<20
		files := j.orders(d, nil)[0][0]
		run := j.newEpochRun(d, slowTarget(d, 0), [][]*File{files})
		go run.run(t.Context(), time.Now(), 0, &bar{}, &Epoch{})
		synctest.Wait() // the first step is computing
		want := (&Dataset{Files: files[:1+prefetchFactor*j.Workers]}).Bytes()
		if got := run.bytes.Load(); got != want {
			t.Errorf("read %d bytes, want %d", got, want)
		}
		time.Sleep(time.Minute)
	})
}

func TestEveryWorkloadReadsAllOfADirectory(t *testing.T) {
	for _, w := range workloads {
		j, d := small(t, w.Name)
		report, err := Run(t.Context(), Config{Job: j, Dir: t.TempDir()})
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range report.Rows[0].Epochs {
			if extra := e.Bytes - d.Bytes(); extra < 0 || extra > 0 && w.Format != NPZ || e.CutShort() {
				t.Errorf("%s has %d bytes: %+v", w.Name, d.Bytes(), e)
			}
		}
	}
}

func TestDamageFailsTheRun(t *testing.T) {
	for want, damage := range map[string]func(name string, data []byte) error{
		"wrong content": func(name string, data []byte) error { data[100]++; return os.WriteFile(name, data, 0o644) },
		"bytes, want":   func(name string, data []byte) error { return os.WriteFile(name, append(data, 0), 0o644) },
		"differs from":  func(name string, _ []byte) error { return os.Remove(name) },
	} {
		j, d := small(t, "reference")
		dir := t.TempDir()
		data, _ := io.ReadAll(d.Files[9].Reader())
		if err := d.WriteTo(t.Context(), dir, nil); err != nil {
			t.Fatal(err)
		}
		if err := damage(filepath.Join(dir, d.Name, d.Files[9].Path), data); err != nil {
			t.Fatal(err)
		}
		if _, err := Run(t.Context(), Config{Job: j, Dir: dir}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestTorchOrder(t *testing.T) {
	j, d := small(t, "reference")
	j.Ranks = 3
	got := j.orders(d, nil)[1][2]
	for i, index := range randperm.Shard(randperm.Perm(j.Seed+1, len(d.Files)), 3, 2) {
		if got[i] != d.Files[index] {
			t.Fatalf("position %d is %s, want %s", i, got[i].Path, d.Files[index].Path)
		}
	}
}

func TestSubsetsOverlap(t *testing.T) {
	j := Job{Workload: workloads[0], Ranks: 1, Epochs: 2, Order: Random, Subset: 0.3, Overlap: 0.5}
	d, _ := NewDataset(j.Workload)
	orders := j.orders(d, rand.New(rand.NewPCG(1, 1)))
	distinct := map[*File]bool{}
	for _, f := range slices.Concat(orders[0][0], orders[1][0]) {
		distinct[f] = true
	}
	if len(orders[0][0]) != 1200 || len(orders[1][0]) != 1200 || len(distinct) != 1800 {
		t.Errorf("%d and %d files, %d distinct", len(orders[0][0]), len(orders[1][0]), len(distinct))
	}
}

func TestTraceTiming(t *testing.T) {
	// Reads take 3 s and are needed every 2 s. Without lead each one stalls for 3 s; with a lead of 4 s
	// the stream is always busy and falls behind by 1 s per read.
	const rows = "time,stream,file,offset,length,size\n10,0,a/x,0,50,100\n12,0,a/x,50,99,100\n14,0,/b,0,7,7\n"
	for head, want := range map[string]float64{"": 6, "# lead=4\n": 2} {
		synctest.Test(t, func(t *testing.T) {
			trace, err := ParseTrace(strings.NewReader(head + rows))
			if err != nil {
				t.Fatal(err)
			}
			d, err := trace.Dataset()
			if err != nil {
				t.Fatal(err)
			}
			row, err := trace.Run(t.Context(), d, slowTarget(d, 3*time.Second), RunOptions{})
			if err != nil {
				t.Fatal(err)
			}
			if e := row.Epochs[0]; e.StallSeconds != want || e.AU != 4/(4+want) || e.FirstWaitSeconds != 3 || e.Bytes != 107 {
				t.Errorf("%q: got %+v", head, e)
			}
		})
	}
}

func TestBadTraces(t *testing.T) {
	for text, want := range map[string]string{
		"":                         "no reads",
		"# lead=x\n0,0,a,0,1,1\n":  "line 1",
		"#\n0,0,a,0,1,1\n0,0,a\n":  "line 3: got 3 columns",
		"NaN,0,a,0,1,1\n":          "line 1",
		"0,0,../outside,0,1,1\n":   "not a path inside",
		"0,0,a,-1,1,1\n":           "offset must be",
		"0,0,a,0,999999999999,1\n": "length must be",
	} {
		trace, err := ParseTrace(strings.NewReader(text))
		if err == nil {
			_, err = trace.Dataset()
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want an error with %q", text, err, want)
		}
	}
}

func TestChartIsWellFormed(t *testing.T) {
	r := Report{Job: &Job{Subset: 1}, Rows: []Row{{Name: "<a&b>", Epochs: []Epoch{{AU: 0.42, TotalSteps: 1}}}}}
	var svg bytes.Buffer
	var parsed struct {
		Text []string `xml:"text"`
	}
	if err := r.WriteSVG(&svg); err != nil {
		t.Fatal(err)
	}
	if err := xml.Unmarshal(svg.Bytes(), &parsed); err != nil || !slices.Contains(parsed.Text, "<a&b>") || !slices.Contains(parsed.Text, "42 % *") {
		t.Errorf("%v: %q", err, parsed.Text)
	}
}
