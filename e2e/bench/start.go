package bench

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// The step "start" times the first import and the first load of a model at a new site, with the real libraries.

const (
	startModel = 840e6 // bytes, at scale 1
	// leastModel has one layer in each of its four shards.
	leastModel = 80e6
	startCache = 32 << 30

	ownModules = 20    // that a job imports before its libraries
	ownFolder  = "job" // has them, in the environment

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
	heads := []string{"Link and work", "Seconds", "Target, s", "Waits", "MB read", "WAN MB"}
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
		return errors.Join(copyErr, writeOwnModules(filepath.Join(dir, environmentFolder, ownFolder)), writeModelCache(dir, model))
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

func writeOwnModules(dir string) error {
	err := os.Mkdir(dir, 0o755)
	for i := range ownModules {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, fmt.Sprintf("own%d.py", i)), fmt.Appendln(nil, "x =", i), 0o644))
	}
	return err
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
