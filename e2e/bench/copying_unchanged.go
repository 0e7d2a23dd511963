package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/randperm"
)

// The second part of the step "copying" times one run of a job that knows nothing of spokefs. It reads a whole data set, with
// a DistributedSampler and a usual seed.

const (
	wholeFolder       = "whole" // has the files of the first run
	environmentFolder = "env"
	samplerSeed       = 42
	copyingModel      = 100e6 // bytes, at scale 1
	// besideThreads is how many files a copy beside the job fetches at once.
	besideThreads = 16
	// coldStartCache holds the environment and the model, with room to spare.
	coldStartCache = 4 << 30
)

// unchangedRow is one way to run that job, over the link that is as fast as it reads and at the hub.
type unchangedRow struct {
	name      string
	far, near float64 // seconds
	wan       int64
	target    string // the ID of its figure, or ""
}

// unchangedWay is how the job runs on a mount.
type unchangedWay struct {
	name   string
	target string // the ID of its figure
	client client
	cache  int64
	job    func(dir string) job
}

func (c *copying) measureUnchanged(ctx context.Context) error {
	if !slices.Contains(c.links, copyingMbit) {
		return nil
	}
	if err := c.loadUnchanged(ctx); err != nil {
		return err
	}
	for _, way := range c.unchangedWays() {
		row, err := c.nearThenFar(ctx, way)
		if err != nil {
			return fmt.Errorf("%s: %w", way.name, err)
		}
		c.say("%s: %.1f s, and %.1f s at the hub", row.name, row.far, row.near)
		c.unchanged = append(c.unchanged, row)
	}
	beside, err := c.copyBeside(ctx)
	c.unchanged = append(c.unchanged, beside)
	return err
}

// nearThenFar runs a job beside the hub, and then at a distant site, which gets its start list. All caches start empty.
func (c *copying) nearThenFar(ctx context.Context, way unchangedWay) (row unchangedRow, _ error) {
	if err := c.bed.RestartCold(ctx, 0); err != nil {
		return row, err
	}
	near, err := c.onSpoke(ctx, way.client, besideHub, way.cache, way.job)
	if err != nil {
		return row, fmt.Errorf("at the hub: %w", err)
	}
	if err := c.bed.RestartWithLists(ctx, 0); err != nil {
		return row, err
	}
	far, err := c.onSpoke(ctx, way.client, copyingMbit, way.cache, way.job)
	return unchangedRow{name: way.name, far: far.seconds[0], near: near.seconds[0], wan: far.wan, target: way.target}, err
}

func (c *copying) unchangedWays() (ways []unchangedWay) {
	for _, client := range c.clients {
		name := "spokefs, " + client.title
		if client.inGuest() {
			name += " (UML)"
		}
		onlyData := func(dir string) job { return c.unchangedJob(dir, dir) }
		fromLaunch := name + ", from the launch, with PyTorch and a model"
		ways = append(ways,
			unchangedWay{name, "unchanged-" + client.name, client, c.wholeSet(), onlyData},
			unchangedWay{fromLaunch, "launch-" + client.name, client, coldStartCache, c.coldStart})
	}
	return ways
}

// sortedPart returns the files of the whole data set as its loader numbers them.
func (c *copying) sortedPart() []string { return slices.Sorted(slices.Values(c.parts[0])) }

func (c *copying) sortedManifest() string { return filepath.Join(c.dir, "sorted") }

// loadUnchanged copies the whole data set, the environment and the model into spokefs.
func (c *copying) loadUnchanged(ctx context.Context) error {
	if err := writeLines(c.sortedManifest(), c.sortedPart()); err != nil {
		return err
	}
	return c.copyIn(ctx, func(dir string) error {
		err := each(ctx, writers, len(c.parts[0]), func(_ context.Context, _, i int) error {
			sample, err := os.Open(filepath.Join(c.local, torchFolder, c.parts[0][i]))
			if err != nil {
				return err
			}
			defer sample.Close()
			return createWhole(filepath.Join(dir, wholeFolder, c.parts[0][i]), sample)
		})
		if err != nil {
			return err
		}
		args := slices.Concat(c.python(), []string{filepath.Join(c.scripts(), "environment.py"), filepath.Join(dir, environmentFolder),
			fmt.Sprint("--model-size=", max(1<<10, int(copyingModel*c.cfg.Scale)))})
		if out, err := groupCommand(ctx, args...).CombinedOutput(); err != nil {
			return fmt.Errorf("environment.py: %w: %s", err, out)
		}
		return nil
	})
}

// createWhole writes a file that has its name only once it is complete.
func createWhole(name string, content io.Reader) error {
	data, err := io.ReadAll(content)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(name+".tmp", data, 0o644); err != nil {
		return err
	}
	return os.Rename(name+".tmp", name)
}

func (c *copying) unchangedCommand(python []string, dir, out string, options ...string) string {
	options = append(options, fmt.Sprint("--seed=", samplerSeed))
	return c.runCommand(python, filepath.Join(dir, wholeFolder), c.sortedManifest(), filepath.Join(out, checkpointOf(0)), options...)
}

func (c *copying) unchangedJob(dir, out string, options ...string) job {
	return job{script: c.unchangedCommand(c.python(), dir, out, options...), runs: 1}
}

// coldStart is the job with its packages, their libraries and a model below dir too. Python itself is local.
func (c *copying) coldStart(dir string) job {
	environment, python := filepath.Join(dir, environmentFolder), c.python()
	packages := environment + ":" + filepath.Dir(c.scripts()) // loaders.py imports spokefs
	variables := []string{"env", "OMP_NUM_THREADS=1", "PYTHONPATH=" + packages, "LD_LIBRARY_PATH=" + filepath.Join(environment, "lib")}
	script := c.unchangedCommand(append(variables, python[len(python)-2:]...), dir, dir, "--model="+filepath.Join(environment, "model.pt"))
	return job{script: script, runs: 1, fromLaunch: true}
}

// copyBeside runs the job on a local disk, to which other threads copy its files meanwhile, in the order of its first epoch.
func (c *copying) copyBeside(ctx context.Context) (row unchangedRow, err error) {
	row.name = "a copy beside the job, in the sampler's order"
	link, err := newRelays(linkShape(copyingMbit))
	if err != nil {
		return row, err
	}
	defer link.close()
	objects, err := link.to(ctx, c.store.addr())
	if err != nil {
		return row, err
	}
	disk, bucket := filepath.Join(c.dir, "beside"), harness.S3("http://"+objects, peerCred, peerCred)
	defer func() { err = errors.Join(err, os.RemoveAll(disk)) }()

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	waiting := c.unchangedJob(disk, disk, "--await-files")
	waiting.started = func() {
		go func() {
			if err := c.copyInOrder(ctx, bucket, disk); err != nil {
				cancel(err)
			}
		}()
	}
	seconds, err := c.runHere(ctx, waiting)
	if err != nil {
		return row, errors.Join(context.Cause(ctx), err)
	}
	began := time.Now()
	upload := append([]string{"copyto", filepath.Join(disk, checkpointOf(0)), ":s3:plain/" + checkpointOf(0)}, rcloneTuning...)
	err = c.runRclone(ctx, objects, upload...)
	row.far, row.wan = seconds[0]+time.Since(began).Seconds(), link.carried.Load()
	return row, err
}

func (c *copying) copyInOrder(ctx context.Context, bucket *s3.Client, disk string) error {
	names := c.sortedPart()
	order := randperm.Perm(samplerSeed, len(names))
	return each(ctx, besideThreads, len(names), func(ctx context.Context, _, i int) error {
		name := names[order[i]]
		object, err := bucket.GetObject(ctx, &s3.GetObjectInput{Bucket: new("plain"), Key: new(torchFolder + "/" + name)})
		if err != nil {
			return err
		}
		defer object.Body.Close()
		return createWhole(filepath.Join(disk, wholeFolder, name), object.Body)
	})
}

// presentUnchanged adds the rows to the report, and returns their table in Markdown.
func (c *copying) presentUnchanged() string {
	if len(c.unchanged) == 0 {
		return ""
	}
	heads := []string{"Without `spokefs run`", linkName(copyingMbit) + ", s", "At the hub, s", "WAN MB"}
	t := &table{title: "An unchanged job", heads: heads}
	for _, row := range c.unchanged {
		near := ""
		if row.near > 0 {
			near = number(row.near)
		}
		t.add(row.name, number(row.far), near, number(float64(row.wan)/1e6))
		if row.target != "" {
			c.report.figures = append(c.report.figures, figure{id: row.target, what: row.name + ", without a plan", conditions: []condition{
				{what: "the time against the job at the hub", value: row.far / row.near, unit: "ratio", target: 1.1, most: true},
			}})
		}
	}
	c.report.tables = append(c.report.tables, t)
	return t.markdown() + "\n"
}
