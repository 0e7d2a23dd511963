package trainbench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/testbed"
	"github.com/spokefs/spokefs/fabric/admin"
)

// Names of the rows of a comparison.
const (
	localDisk   = "local disk"
	prefetchOff = "prefetch off"
	prefetchOn  = "prefetch on"
)

// MinCache is the smallest cache that a spoke accepts.
const MinCache = 64 << 20

// Config describes a comparison.
type Config struct {
	Job   Job
	Trace *Trace // played instead of Job if not nil

	// Dir is a directory to measure; the data set is created in it if it is missing, and stays. If Dir
	// is empty, Rows are measured instead.
	Dir    string
	Socket string // of the node that serves Dir, for its counters; optional

	Rows       []string // of "local", "off" and "on"
	Binary     string   // the spokefs executable
	Link       string   // as "60ms,256mbit"
	CacheShare float64  // size of the spoke's cache over that of the data set
	Protocol   string   // "fuse", "nfs" or "s3"
	Mode       string   // prefetch mode of the "on" row; empty: the default
	Nodes      int      // of the spoke, each with that link and cache; 0 means 1
	OffLimit   time.Duration
	Imported   bool // the hub imports the data set from a directory instead of storing it
	Keep       bool // leave the working directory with its logs

	Progress io.Writer
}

// Runner is a Job or a Trace.
type Runner interface {
	Run(ctx context.Context, d *Dataset, t Target, opt RunOptions) (Row, error)
}

// Dataset generates the data set that the comparison reads.
func (c Config) Dataset() (*Dataset, error) {
	if c.Trace != nil {
		return c.Trace.Dataset()
	}
	if err := c.Job.validate(); err != nil {
		return nil, err
	}
	return NewDataset(c.Job.Workload)
}

// Run makes the comparison.
func Run(ctx context.Context, cfg Config) (*Report, error) {
	d, err := cfg.Dataset()
	if err != nil {
		return nil, err
	}
	report := &Report{Dataset: d.Name, Files: len(d.Files), Bytes: d.Bytes()}
	var runner Runner = cfg.Trace
	if cfg.Trace == nil {
		runner, report.Job = cfg.Job, &cfg.Job
	}
	if cfg.Dir != "" {
		err = cfg.measureDir(ctx, runner, d, report)
	} else {
		err = cfg.measureRows(ctx, runner, d, report)
	}
	if err != nil {
		return nil, err
	}
	return report, nil
}

func (c Config) measureDir(ctx context.Context, runner Runner, d *Dataset, report *Report) error {
	if err := d.WriteTo(ctx, c.Dir, c.Progress); err != nil {
		return err
	}
	say(c.Progress, "the data set stays in %s", path.Join(c.Dir, d.Name))
	t := DirTarget(c.Dir, c.Dir)
	t.Submit = submitByFile(c.Dir)
	if c.Socket != "" {
		t.Counters = NodeCounters(admin.Dial(c.Socket))
	}
	row, err := runner.Run(ctx, d, t, RunOptions{Progress: c.Progress})
	report.Rows = []Row{row}
	return err
}

func (c Config) measureRows(ctx context.Context, runner Runner, d *Dataset, report *Report) (err error) {
	if err := inRange("cache", c.CacheShare, 0.001, 100); err != nil {
		return err
	}
	if len(c.Rows) == 0 {
		return errors.New("rows must name at least one of local, off and on")
	}
	if err := checkTempSpace(c.spaceNeeded(d)); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "spokefs-train-")
	if err != nil {
		return err
	}
	defer func() {
		if c.Keep {
			say(c.Progress, "logs and state stay in %s", dir)
		} else {
			err = errors.Join(err, os.RemoveAll(dir))
		}
	}()
	if slices.Contains(c.Rows, "local") {
		if err := d.WriteTo(ctx, dir, c.Progress); err != nil {
			return err
		}
		row, err := runner.Run(ctx, d, DirTarget(localDisk, dir), RunOptions{Progress: c.Progress})
		if err != nil {
			return err
		}
		report.Rows = append(report.Rows, row)
	}
	if !c.needsHub() {
		return nil
	}
	hubConfig := testbed.HubConfig{Binary: c.Binary, Dir: dir}
	if c.Imported {
		hubConfig.ImportDir = path.Join(dir, d.Name)
	}
	hub, err := testbed.StartHub(ctx, hubConfig)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, hub.Stop()) }()
	if err := c.provide(ctx, hub, d, dir); err != nil {
		return err
	}
	spoke := testbed.SpokeConfig{Link: c.Link, Cache: CacheSize(d, c.CacheShare), Protocol: c.Protocol, Mode: c.Mode, Nodes: c.Nodes}
	report.Protocol, report.Link, report.CacheBytes = spoke.Protocol, spoke.Link, spoke.Cache
	if c.Nodes > 1 {
		report.Nodes = c.Nodes
	}
	for _, name := range []string{"off", "on"} {
		if !slices.Contains(c.Rows, name) {
			continue
		}
		opt := RunOptions{Progress: c.Progress}
		if spoke.NoPrefetch = name == "off"; spoke.NoPrefetch {
			opt.Limit = c.OffLimit
		}
		row, err := RunOnSpoke(ctx, runner, d, hub, spoke, opt)
		if err != nil {
			return err
		}
		report.Rows = append(report.Rows, row)
	}
	return nil
}

func (c Config) needsHub() bool {
	return slices.Contains(c.Rows, "off") || slices.Contains(c.Rows, "on")
}

// spaceNeeded returns the least that the rows store: a plain copy of the data set, the hub's copy, and one site's caches.
func (c Config) spaceNeeded(d *Dataset) int64 {
	need := d.Bytes()
	if !c.needsHub() {
		return need
	}
	if slices.Contains(c.Rows, "local") && !c.Imported {
		need *= 2
	}
	return need + min(d.Bytes(), int64(max(c.Nodes, 1))*CacheSize(d, c.CacheShare))
}

// checkTempSpace fails early, because a hub whose disk is full would keep the run waiting.
func checkTempSpace(need int64) error {
	var fs unix.Statfs_t
	if unix.Statfs(os.TempDir(), &fs) != nil || fs.Blocks == 0 {
		return nil // the size is unknown
	}
	if free := int64(fs.Bavail) * int64(fs.Bsize); free < need {
		return fmt.Errorf("this run needs at least %s in %s, which has %s free; set TMPDIR to a larger disk, or use fewer files",
			megabytes(need), os.TempDir(), megabytes(free))
	}
	return nil
}

// provide gives the hub the data set.
func (c Config) provide(ctx context.Context, hub *testbed.Hub, d *Dataset, dir string) error {
	if !c.Imported {
		return Load(ctx, hub, d, c.Progress)
	}
	if err := d.WriteTo(ctx, dir, c.Progress); err != nil {
		return err
	}
	return hub.Import(ctx)
}

// CacheSize returns a share of the data set's size, or the smallest cache that a spoke accepts.
func CacheSize(d *Dataset, share float64) int64 {
	return max(MinCache, int64(share*float64(d.Bytes())))
}

// Load stores a data set at a testbed's hub.
func Load(ctx context.Context, hub *testbed.Hub, d *Dataset, progress io.Writer) error {
	for _, dir := range d.dirs() {
		if err := hub.Admin.MakeDir(ctx, testbed.Portal, path.Join(d.Name, dir)); err != nil {
			return err
		}
	}
	return d.Store(ctx, progress, "loading the hub", func(ctx context.Context, f *File) error {
		return hub.Admin.Write(ctx, testbed.Portal, path.Join(d.Name, f.Path), f.Reader())
	})
}

// RunOnSpoke runs a job or trace on a new spoke, with a cold cache, of a hub that holds d.
func RunOnSpoke(
	ctx context.Context, runner Runner, d *Dataset, hub *testbed.Hub, cfg testbed.SpokeConfig, opt RunOptions,
) (row Row, err error) {
	nodes, err := hub.StartSite(ctx, cfg)
	defer func() {
		for _, n := range nodes {
			err = errors.Join(err, n.Stop())
		}
	}()
	if err != nil {
		return row, err
	}
	name := prefetchOn
	if cfg.NoPrefetch {
		name = prefetchOff
	} else if cfg.Mode != "" {
		name = fmt.Sprintf("%s (%s)", prefetchOn, cfg.Mode)
	}
	var targets []Target
	for _, n := range nodes {
		say(opt.Progress, "%s: the spoke's socket is %s", name, n.Socket)
		targets = append(targets, SpokeTarget(name, hub, n, cfg))
	}
	return runner.Run(ctx, d, spread(targets), opt)
}

// SpokeTarget returns the target for a node that was started with cfg.
func SpokeTarget(name string, hub *testbed.Hub, spoke *testbed.Spoke, cfg testbed.SpokeConfig) (t Target) {
	switch cfg.Protocol {
	case "nfs":
		t = nfsTarget(name, spoke.Address, "/"+testbed.Portal)
	case "s3":
		t = s3Target(name, spoke.Address, testbed.Portal, hub.Key.Access, hub.Key.Secret)
	default:
		t = DirTarget(name, spoke.Address)
	}
	switch {
	case cfg.NoPrefetch:
	case cfg.Protocol == "fuse":
		t.Submit = submitByFile(spoke.Address)
	default:
		t.Submit = submitByAPI(spoke.Admin, testbed.Portal)
	}
	t.Counters = NodeCounters(spoke.Admin)
	return t
}
