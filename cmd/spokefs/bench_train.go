package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"github.com/alecthomas/kong"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/trainbench"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/protocols/fuse"
)

type benchTrainCmd struct {
	Dir string `arg:"" optional:"" type:"existingdir" help:"Directory to measure, on any file system. Default: start a hub and spokes."`

	Workload  string        `group:"Job" enum:"reference,unet3d,resnet50,cosmoflow,shards,retinanet-b200,resnet50-h100" default:"reference" help:"One of ${enum}. It sets the defaults of the next five flags. The last two read at the rate of a real accelerator."`
	Files     int           `group:"Job" placeholder:"N" help:"Number of files (reference: 4000)."`
	Size      config.Size   `group:"Job" help:"Mean size of a sample (reference: 110kB)."`
	Workers   int           `group:"Job" placeholder:"N" help:"Loader workers per rank (reference: 4)."`
	Batch     int           `group:"Job" placeholder:"N" help:"Samples per rank and step (reference: 16)."`
	Step      time.Duration `group:"Job" help:"Compute time per step (reference: 50ms)."`
	Ranks     int           `group:"Job" default:"1" aliases:"accelerators" help:"Accelerators, which share the data set and step together. Also --accelerators."`
	Epochs    int           `group:"Job" default:"2" help:"Passes over the data."`
	Order     string        `group:"Job" enum:"torch,random,plan" default:"torch" help:"torch: PyTorch's DistributedSampler. random: unseeded. plan: unseeded, and submitted to the spoke."`
	Seed      *uint32       `group:"Job" placeholder:"N" help:"Seed of the torch order and of subsets. Default: random, below 2^20."`
	PlanAhead bool          `group:"Job" help:"With --order plan, submit each order one epoch early."`
	Subset    float64       `group:"Job" default:"1" help:"Share of the files that each epoch reads, chosen at random, e.g. 0.3."`
	Overlap   float64       `group:"Job" default:"0.5" help:"Share of a subset that the next epoch reads again."`
	Trace     string        `group:"Job" type:"existingfile" placeholder:"FILE" help:"Play a CSV trace (time,stream,file,offset,length,size) instead of a job."`

	Rows     []string      `group:"Without DIR" enum:"local,off,on" default:"local,off,on" help:"What to measure: the local disk, prefetch off, prefetch on."`
	RTT      time.Duration `group:"Without DIR" name:"rtt" default:"60ms" help:"Round-trip time between spoke and hub."`
	Rate     string        `group:"Without DIR" help:"Rate of the link, in kbit, mbit or gbit. Default: 256mbit, or 2gbit for each real accelerator."`
	Cache    float64       `group:"Without DIR" default:"0.3" help:"Size of the spoke's cache as a share of the data set; never less than 64MiB."`
	Nodes    int           `group:"Without DIR" default:"1" help:"Nodes of the spoke, up to 64, over which the ranks are spread. Each has that link and cache, and they share their caches."`
	Protocol string        `group:"Without DIR" enum:"fuse,nfs,s3" default:"fuse" help:"One of ${enum}. NFS uses a userspace client."`
	Mode     string        `group:"Without DIR" enum:",off,frugal,balanced,eager" default:"" help:"Prefetch mode of the 'on' row: off, frugal, balanced (default) or eager."`
	OffLimit time.Duration `group:"Without DIR" default:"20s" help:"End each epoch of the 'off' row after this long; 0 runs it in full."`
	Imported bool          `group:"Without DIR" help:"Have the hub import the data set from a directory, instead of storing it."`
	Keep     bool          `group:"Without DIR" help:"Keep the temporary directory with the nodes' logs."`

	Prepare bool   `group:"With DIR" help:"Only write the data set, e.g. at the hub before measuring at a spoke."`
	Socket  string `group:"With DIR" placeholder:"PATH" help:"Socket of the spoke that serves DIR, to report hit ratio and WAN bytes."`

	output
	SVG string `name:"svg" type:"path" placeholder:"FILE" help:"Also draw the result as a chart."`
}

// Help is shown by --help.
func (benchTrainCmd) Help() string {
	return `Reads a generated data set the way a PyTorch DataLoader would, checks every byte, and reports accelerator
utilisation (AU) per epoch as MLPerf Storage defines it. No GPU is needed: a step is a timed wait.

Without DIR it starts its own hub and spokes behind a simulated link, compares the local disk with
prefetch off and on, and leaves nothing behind. With DIR it measures that directory; the data set is
created there unless it exists, and is kept for the next run.`
}

// Run implements the command.
func (c *benchTrainCmd) Run(ctx context.Context, line *kong.Context) error {
	cfg, err := c.config()
	if err != nil {
		return err
	}
	for _, note := range c.ignoredFlags(line) {
		notef("%s", note)
	}
	if c.Prepare {
		d, err := cfg.Dataset()
		if err != nil {
			return err
		}
		return c.done(d.WriteTo(ctx, c.Dir, os.Stderr))
	}
	report, err := trainbench.Run(ctx, cfg)
	if err != nil {
		return err
	}
	if c.JSON {
		err = writeJSON(report)
	} else {
		err = report.WriteText(os.Stdout)
	}
	if err != nil || c.SVG == "" {
		return err
	}
	var chart bytes.Buffer
	if err := report.WriteSVG(&chart); err != nil {
		return err
	}
	return os.WriteFile(c.SVG, chart.Bytes(), 0o644)
}

// ignoredFlags returns a note for each flag that was given and changes nothing.
func (c *benchTrainCmd) ignoredFlags(line *kong.Context) (notes []string) {
	for _, p := range line.Path {
		switch f := p.Flag; {
		case f == nil:
		case c.Dir != "" && f.Group != nil && f.Group.Key == "Without DIR":
			notes = append(notes, fmt.Sprintf("--%s has no effect with a directory, which is measured as it is", f.Name))
		case slices.Contains([]string{"files", "size", "workers", "batch", "step"}, f.Name) && f.Target.IsZero():
			notes = append(notes, fmt.Sprintf("--%s 0 means the default of the workload", f.Name))
		}
	}
	return notes
}

func (c *benchTrainCmd) config() (trainbench.Config, error) {
	cfg := trainbench.Config{
		Dir: c.Dir, Socket: c.Socket, Rows: c.Rows, CacheShare: c.Cache, Protocol: c.Protocol, Mode: c.Mode, Imported: c.Imported,
		OffLimit: c.OffLimit, Keep: c.Keep, Progress: os.Stderr, Link: c.rate(), Nodes: c.Nodes,
	}
	if c.Nodes < 1 || c.Nodes > 64 {
		return cfg, fmt.Errorf("--nodes must be from 1 to 64, got %d", c.Nodes)
	}
	if c.Dir == "" && (c.Prepare || c.Socket != "") {
		return cfg, errors.New("--prepare and --socket need a directory")
	}
	if c.RTT != 0 {
		cfg.Link = c.RTT.String() + "," + cfg.Link
	}
	if _, err := wire.ParseShape(cfg.Link); err != nil {
		return cfg, fmt.Errorf("--rtt and --rate: %w", err)
	}
	if c.Dir == "" && c.Protocol == "fuse" && (slices.Contains(c.Rows, "off") || slices.Contains(c.Rows, "on")) {
		if err := fuse.Available(); err != nil {
			return cfg, fmt.Errorf("cannot mount with FUSE here; try --protocol nfs: %w", err)
		}
	}
	var err error
	if cfg.Binary, err = os.Executable(); err != nil {
		return cfg, err
	}
	if c.Trace != "" {
		cfg.Trace, err = readTrainTrace(c.Trace)
	} else {
		cfg.Job, err = c.job()
	}
	return cfg, err
}

// rate returns the rate of one node's link.
func (c *benchTrainCmd) rate() string {
	if w, _ := trainbench.WorkloadNamed(c.Workload); w.RealRate && c.Rate == "" && c.Ranks > 0 && c.Nodes > 0 {
		return fmt.Sprintf("%dgbit", 2*((c.Ranks-1)/c.Nodes+1))
	}
	return cmp.Or(c.Rate, "256mbit")
}

func (c *benchTrainCmd) job() (trainbench.Job, error) {
	w, err := trainbench.WorkloadNamed(c.Workload)
	if w.RealRate {
		w.Files *= max(c.Ranks, 1)
	}
	w.Files = cmp.Or(c.Files, w.Files)
	w.Size = cmp.Or(c.Size.Bytes, w.Size)
	w.Workers = cmp.Or(c.Workers, w.Workers)
	w.Batch, w.Step = cmp.Or(c.Batch, w.Batch), cmp.Or(c.Step, w.Step)
	job := trainbench.Job{
		Workload: w, Ranks: c.Ranks, Epochs: c.Epochs, Order: trainbench.Order(c.Order), Seed: rand.Uint32N(1 << 20),
		PlanAhead: c.PlanAhead, Subset: c.Subset, Overlap: c.Overlap,
	}
	if c.Seed != nil {
		job.Seed = *c.Seed
	}
	return job, err
}

func readTrainTrace(name string) (*trainbench.Trace, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	t, err := trainbench.ParseTrace(f)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return t, nil
}
