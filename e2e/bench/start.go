package bench

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/testbed"
)

// The step "start" times the first import and the first load of a model at a new site, with the real libraries.

const (
	startModel = 840e6 // bytes, at scale 1
	// leastModel has one layer in each of its four shards.
	leastModel = 80e6
	startCache = 32 << 30

	modelBlobs    = "hf/blobs"
	modelRevision = "hf/snapshots/main"
)

// startLinks are in Mbit/s.
var startLinks = []int{256, 1000}

// environmentMount is a way to reach the environment.
type environmentMount struct {
	name     string
	client   client
	snapshot bool
}

// starting is one run of the step "start".
type starting struct {
	*torchBench
	mounts    []environmentMount
	modelSize int64
	table     *table
}

func (b *bench) coldStarts(ctx context.Context) error {
	if os.Getenv("SPOKEFS_MINIO") == "" {
		return errors.New("the step start needs SPOKEFS_MINIO")
	}
	chosen, err := chooseClients(b.cfg.Paths)
	if err != nil {
		return err
	}
	heads := []string{"Link and work", "Seconds", "Compared with", "Seconds", "WAN MB"}
	s := &starting{table: &table{title: "A cold start", heads: heads}}
	for _, c := range chosen {
		s.mounts = append(s.mounts, environmentMount{c.name + "-snapshot", c, true})
		if !c.inGuest() {
			s.mounts = append(s.mounts, environmentMount{c.name + "-writable", c, false})
		}
	}
	links := startLinks
	if len(b.cfg.links) > 0 {
		links = b.cfg.links
	}
	return b.withRelease(ctx, b.cfg.Binary, func(r *release) error {
		s.torchBench = &torchBench{release: r}
		if err := s.load(ctx); err != nil {
			return err
		}
		for _, mbit := range links {
			if err := s.measure(ctx, mbit); err != nil {
				return fmt.Errorf("%s: %w", linkName(mbit), err)
			}
		}
		b.report.tables = append(b.report.tables, s.table)
		return nil
	})
}

// load copies the conda environment of the configured Python, and a model, into spokefs.
func (s *starting) load(ctx context.Context) error {
	python := s.python()
	environment := filepath.Dir(filepath.Dir(python[len(python)-2]))
	if _, err := os.Stat(filepath.Join(environment, "conda-meta")); err != nil {
		return fmt.Errorf("the step start needs the Python of a conda environment: %w", err)
	}
	environmentSize, err := sizeBelow(environment)
	if err != nil {
		return err
	}
	model := filepath.Join(s.local, "model")
	size := fmt.Sprint("--size=", int64(max(leastModel, startModel*s.cfg.Scale)))
	if err := runToEnd(ctx, slices.Concat(s.cfg.Loader, []string{"make", "sharded", model, "--samples=1", size})...); err != nil {
		return err
	}
	if s.modelSize, err = sizeBelow(model); err != nil {
		return err
	}
	s.report.data = fmt.Sprintf("An environment of %d MB and a model of %d MB are in MinIO, %d ms away. All caches start empty.",
		environmentSize/1e6, s.modelSize/1e6, copyingRTT)
	s.say("copying the environment and the model")
	err = s.copyIn(ctx, func(dir string) error {
		// Python compiles a module again if its time has changed.
		copyErr := runToEnd(ctx, "cp", "-r", "--preserve=mode,timestamps", environment, filepath.Join(dir, environmentFolder))
		return errors.Join(copyErr, writeModelCache(dir, model))
	})
	if err != nil {
		return err
	}
	return s.bed.ShareSnapshot(ctx, environmentFolder)
}

func runToEnd(ctx context.Context, args ...string) error {
	if out, err := groupCommand(ctx, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w: %s", args, err, out)
	}
	return nil
}

// writeModelCache stores a model below dir as Hugging Face's cache does: its files are links to blobs, which are named by hashes.
func writeModelCache(dir, model string) error {
	entries, err := os.ReadDir(model)
	err = errors.Join(err, os.MkdirAll(filepath.Join(dir, modelBlobs), 0o755), os.MkdirAll(filepath.Join(dir, modelRevision), 0o755))
	if err != nil {
		return err
	}
	for _, entry := range entries {
		content, err := os.ReadFile(filepath.Join(model, entry.Name()))
		if err != nil {
			return err
		}
		blob := fmt.Sprintf("%x", sha256.Sum256(content))
		if err := os.WriteFile(filepath.Join(dir, modelBlobs, blob), content, 0o644); err != nil {
			return err
		}
		if err := os.Symlink("../../blobs/"+blob, filepath.Join(dir, modelRevision, entry.Name())); err != nil {
			return err
		}
	}
	return nil
}

func (s *starting) measure(ctx context.Context, mbit int) error {
	for _, m := range s.mounts {
		cold, wan, err := s.timeImport(ctx, m, mbit, false)
		if err != nil {
			return fmt.Errorf("%s: %w", m.name, err)
		}
		warmed, _, err := s.timeImport(ctx, m, mbit, true)
		if err != nil {
			return fmt.Errorf("%s, after a warm-up: %w", m.name, err)
		}
		s.add(startRow{"import-" + m.name, mbit, cold, wan, "a warm-up and an import", warmed, 1.5})
	}
	for _, processes := range []int{1, 4} {
		seconds, wan, err := s.timeModel(ctx, mbit, processes)
		if err != nil {
			return fmt.Errorf("the model: %w", err)
		}
		linkTime := float64(s.modelSize) * 8 / 1e6 / float64(mbit)
		s.add(startRow{fmt.Sprint("pretrained-by-", processes), mbit, seconds, wan, "the link's time", linkTime, 1.15})
	}
	return nil
}

// startRow is the time of some work, and what it is compared with.
type startRow struct {
	work         string
	mbit         int
	seconds      float64
	wan          int64
	other        string
	otherSeconds float64
	target       float64
}

func (s *starting) add(row startRow) {
	name := linkName(row.mbit) + ": " + row.work
	s.say("%s: %.1f s, and %.1f s for %s", name, row.seconds, row.otherSeconds, row.other)
	s.table.add(name, number(row.seconds), row.other, number(row.otherSeconds), number(float64(row.wan)/1e6))
	s.report.figures = append(s.report.figures, figure{id: fmt.Sprintf("%s-%d", row.work, row.mbit), what: name, conditions: []condition{
		atMost("the time against "+row.other, row.seconds/row.otherSeconds, row.target),
	}})
}

// atNewSite calls work with a new spoke, and returns its seconds and the bytes on the link. The hub's cache is empty too.
func (s *starting) atNewSite(ctx context.Context, cfg testbed.SpokeConfig, work func(*testbed.Spoke) (float64, error)) (
	seconds float64, wan int64, err error,
) {
	if err := s.bed.RestartCold(ctx, 0); err != nil {
		return 0, 0, err
	}
	cfg.Cache = startCache
	n, err := s.bed.StartSpoke(ctx, cfg)
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(err, n.Stop()) }()
	if seconds, err = work(n); err != nil {
		return 0, 0, err
	}
	wan, err = (&process{admin: n.Admin}).wan(ctx)
	return seconds, wan, errors.Join(err, s.logJobs(ctx, n))
}

// timeImport times an import by the environment's own Python. If warm is set, `spokefs warm` comes first, and counts too.
func (s *starting) timeImport(ctx context.Context, m environmentMount, mbit int, warm bool) (float64, int64, error) {
	cfg := testbed.SpokeConfig{Link: linkShape(mbit), Protocol: m.client.protocol()}
	portal, below := testbed.Portal, environmentFolder
	if m.snapshot {
		portal, below = environmentFolder, ""
		cfg.ReadOnlyPortal = portal
	}
	return s.atNewSite(ctx, cfg, func(n *testbed.Spoke) (float64, error) {
		began := time.Now()
		if warm {
			if err := runToEnd(ctx, s.cfg.Binary, "warm", portal+":/"+below, "--socket", n.Socket); err != nil {
				return 0, err
			}
		}
		warming := time.Since(began).Seconds()
		seconds, err := s.runOnMount(ctx, n, m.client, portal, func(dir string) job {
			command := shellWords(filepath.Join(dir, below, "bin", "python"), "-I", "-B", "-c", "import torch, transformers")
			return job{script: "echo ready && read line && " + command + " && echo imported && read line", runs: 1, lastWord: "imported"}
		})
		return warming + seconds[0], err
	})
}

// timeModel times from_pretrained in some processes, which have imported their libraries from the local disk.
func (s *starting) timeModel(ctx context.Context, mbit, processes int) (float64, int64, error) {
	return s.atNewSite(ctx, testbed.SpokeConfig{Link: linkShape(mbit), Protocol: "fuse"}, func(n *testbed.Spoke) (float64, error) {
		seconds, err := s.runOnMount(ctx, n, clients[0], testbed.Portal, func(dir string) job {
			script := []string{filepath.Join(s.scripts(), "pretrained.py"), filepath.Join(dir, modelRevision), fmt.Sprint(processes)}
			return job{script: shellWords(slices.Concat(s.python(), script)...), runs: 1, lastWord: "loaded"}
		})
		return seconds[0], err
	})
}
