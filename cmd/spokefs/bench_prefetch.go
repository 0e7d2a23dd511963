package main

import (
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/trainbench"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/replay"
)

type benchPrefetchCmd struct {
	output
	Gen    []string        `placeholder:"NAME" xor:"input" help:"Workloads to generate; 'guard' stands for those with nothing to predict, and 'random' is put together from parts. Default: the eleven training workloads."`
	Trace  string          `type:"existingfile" placeholder:"FILE" xor:"input" help:"Replay a CSV trace, such as one from 'spokefs trace'."`
	Policy string          `enum:"learned,planned" default:"learned" help:"learned: no hints. planned: the job submits its orders."`
	Mode   string          `default:"balanced" help:"Prefetch mode: off, frugal, balanced or eager."`
	Cache  []float64       `default:"0.3" help:"Cache sizes, as shares of the distinct bytes read."`
	Link   []float64       `default:"1.3" help:"Link rates, as multiples of the demand that the cache cannot serve."`
	RTT    []time.Duration `name:"rtt" default:"60ms" help:"Round-trip times."`
	Seed   uint64          `default:"1" help:"Seed of the generated workloads."`
	Count  int             `default:"1" help:"Generate each workload with this many seeds in a row, up to 1000."`
	Scale  float64         `default:"1" help:"Size of the generated workloads, from 0.01 to 4."`
	Demand float64         `placeholder:"MB/S" help:"Slow each workload down until it reads at most this many megabytes a second."`
	Mount  bool            `help:"Also play each workload in real time on a FUSE mount with the same cache and link."`
	Save   string          `type:"path" placeholder:"FILE" help:"Write the one generated workload as a trace, for 'bench train --trace'."`
}

// Help is shown by --help.
func (benchPrefetchCmd) Help() string {
	return `Runs the prefetch cache in a simulator, next to simple caches and an oracle that knows every read. G is the
share of the stall between the best simple cache and the oracle that prefetch removes. WAN is relative to an
LRU cache without prefetch. Lists of sizes, rates and round-trip times give one row for each combination.`
}

// Run implements the command.
func (c *benchPrefetchCmd) Run(ctx context.Context) error {
	mode, err := prefetch.ParseMode(c.Mode)
	if err != nil {
		return fmt.Errorf("--mode: %w", err)
	}
	traces, err := c.traces()
	if err != nil {
		return err
	}
	if !(c.Demand >= 0) || c.Demand > 0 && c.Demand < 0.1 {
		return fmt.Errorf("--demand must be at least 0.1, got %v", c.Demand)
	}
	if c.Mount && c.Policy != string(replay.Learned) {
		return errors.New("--mount submits no plans, so it needs --policy learned")
	}
	for _, t := range traces {
		if c.Demand > 0 {
			t.LimitDemand(c.Demand * 1e6)
		}
	}
	if c.Save != "" {
		if len(traces) != 1 {
			return errors.New("--save needs exactly one workload")
		}
		if err := saveTrace(c.Save, traces[0]); err != nil {
			return err
		}
	}
	scores := make([]mountScore, len(traces)*len(c.Cache)*len(c.Link)*len(c.RTT))
	bar := startBar("simulating")
	var finished atomic.Int64
	g, simulating := errgroup.WithContext(ctx)
	g.SetLimit(runtime.GOMAXPROCS(0))
	for i := range scores {
		rtts, links, caches := len(c.RTT), len(c.Link), len(c.Cache)
		setting := replay.Setting{RTT: c.RTT[i%rtts], Link: c.Link[i/rtts%links], Cache: c.Cache[i/rtts/links%caches], Mode: mode}
		g.Go(func() (err error) {
			if err = simulating.Err(); err == nil {
				scores[i].Score, err = replay.Evaluate(traces[i/rtts/links/caches], setting, replay.Policy(c.Policy))
			}
			n := finished.Add(1)
			bar.Set(n, int64(len(scores)), fmt.Sprintf("%d of %d", n, len(scores)))
			return err
		})
	}
	err = g.Wait()
	if bar.Stop(); err != nil {
		return err
	}
	for i := 0; c.Mount && i < len(scores); i++ {
		if scores[i].Mount, err = playOnMount(ctx, traces[i*len(traces)/len(scores)], scores[i].Score, c.Mode); err != nil {
			return err
		}
	}
	return c.show(scores, func() { printScores(scores) })
}

func (c *benchPrefetchCmd) traces() (all []*replay.Trace, err error) {
	if c.Trace != "" {
		f, err := os.Open(c.Trace)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		parsed, err := trainbench.ParseTrace(f)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", c.Trace, err)
		}
		t := &replay.Trace{Name: filepath.Base(c.Trace), Lead: parsed.Lead}
		for _, r := range parsed.Reads {
			t.Reads = append(t.Reads, replay.Read(r))
		}
		return []*replay.Trace{t}, nil
	}
	names := c.Gen
	if len(names) == 0 {
		names = replay.Workloads()
	} else if i := slices.Index(names, "guard"); i >= 0 {
		names = slices.Replace(names, i, i+1, replay.GuardWorkloads()...)
	}
	if c.Count < 1 || c.Count > 1000 {
		return nil, fmt.Errorf("--count must be from 1 to 1000, got %d", c.Count)
	}
	for _, name := range names {
		for i := range uint64(c.Count) {
			t, err := replay.Generate(name, c.Seed+i, c.Scale)
			if err != nil {
				return nil, err
			}
			all = append(all, t)
		}
	}
	return all, nil
}

func saveTrace(name string, t *replay.Trace) error {
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	fmt.Fprintf(f, "# lead=%g\n", t.Lead.Seconds())
	w := csv.NewWriter(f)
	for _, r := range t.Reads {
		w.Write([]string{
			fmt.Sprintf("%.6f",
				r.Time.Seconds()), fmt.Sprint(r.Stream), r.File, fmt.Sprint(r.Offset), fmt.Sprint(r.Length), fmt.Sprint(r.Size),
		})
	}
	w.Flush()
	return errors.Join(w.Error(), f.Close())
}

func printScores(scores []mountScore) {
	rows := [][]string{{"WORKLOAD", "CACHE", "LINK", "RTT", "NO PREFETCH", "BEST SIMPLE", "ORACLE", "AU", "G", "WARM HITS", "WAN"}}
	if len(scores) > 0 && scores[0].Mount != nil {
		rows[0] = append(rows[0], "AU ON A MOUNT")
	}
	au := func(r replay.Result) string { return fmt.Sprintf("%.1f", 100*r.AU) }
	var sum float64
	var scored, slower, costlier int
	for _, s := range scores {
		if s.Result.AU < 0.97*s.Best.AU {
			slower++
		}
		if s.Result.WANBytes*100 > s.Best.WANBytes*115 {
			costlier++
		}
		g := "-"
		if s.G != nil {
			g, sum, scored = fmt.Sprintf("%.2f", *s.G), sum+*s.G, scored+1
		}
		rows = append(rows, []string{
			s.Workload, size(s.Result.CacheBytes), fmt.Sprintf("%.0f Mbit/s", float64(s.Result.LinkRate)*8/1e6), s.Setting.RTT.String(),
			au(s.NoPrefetch), fmt.Sprintf("%s (%s)", au(s.Best), s.Best.Policy), au(s.Oracle), au(s.Result), g,
			fmt.Sprintf("%.2f", s.Result.WarmHitRatio), fmt.Sprintf("%.2f", s.WAN),
		})
		if s.Mount != nil {
			rows[len(rows)-1] = append(rows[len(rows)-1], fmt.Sprintf("%.1f", 100*s.Mount.AU))
		}
	}
	table(rows)
	if scored > 1 {
		fmt.Printf("mean G %.2f\n", sum/float64(scored))
		fmt.Printf("of %d, against the best simple cache: %d more than 3 %% slower, %d with more than 1.15 times its bytes\n",
			len(scores), slower, costlier)
	}
}
