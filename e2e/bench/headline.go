package bench

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/testbed"
	"github.com/spokefs/spokefs/cmd/spokefs/bench/trainbench"
)

const (
	// headlineFiles is few enough for the slowest system to read whole epochs in minutes.
	headlineFiles  = 6000
	headlineEpochs = 2
)

// headline is one run of the step "headline": RetinaNet's reads with PyTorch's DataLoader, on one system after another. All keep
// their data in one MinIO, and get the same link and the same size of cache.
type headline struct {
	*torchBench
	job   trainbench.Workload
	cache int64
	rows  []trainbench.Row
}

func (b *bench) headline(ctx context.Context) error {
	if _, noRclone := exec.LookPath("rclone"); b.cfg.Peers && (noRclone != nil || !hasJuiceFS()) {
		return errors.New("the step headline needs rclone, juicefs and redis-server on the PATH, or -peers=false")
	}
	job, err := trainbench.WorkloadNamed("retinanet-b200")
	if err != nil {
		return err
	}
	job.Files = max(job.Batch, int(headlineFiles*b.cfg.Scale))
	h := &headline{job: job, cache: max(trainbench.MinCache, int64(trainCache*float64(job.Files)*float64(job.Size)))}
	stages := []func(context.Context) error{h.onLocalDisk, h.onSpoke}
	if b.cfg.Peers {
		stages = append(stages, h.onRclone, h.onJuiceFS)
	}
	return b.withTorchFiles(ctx, job.Files, job.Size, func(t *torchBench) error {
		h.torchBench = t
		for _, stage := range stages {
			if err := stage(ctx); err != nil {
				return err
			}
		}
		return h.present()
	})
}

// runLoader runs loaders.py on the data set below dir, and returns its output.
func (h *headline) runLoader(ctx context.Context, dir string) (string, error) {
	args := slices.Concat(h.cfg.Loader, []string{"run", "files-distributed", filepath.Join(dir, torchFolder)},
		strings.Fields(fmt.Sprintf("--samples=%d --size=%d --epochs=%d --rate=%f --batch=%d --workers=%d --ranks=1",
			h.job.Files, h.job.Size, headlineEpochs, h.job.Demand(), h.job.Batch, h.job.Workers)))
	cmd := groupCommand(ctx, args...)
	cmd.Stdin = strings.NewReader(strings.Repeat("\n", headlineEpochs)) // it waits for a line after each epoch
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("loaders.py in %s: %w: %s", dir, err, &stderr)
	}
	return string(out), nil
}

// measure runs the job on the data set below dir, and adds its row.
func (h *headline) measure(ctx context.Context, name, dir string) error {
	unix.Sync()
	if err := h.touchMemory(); err != nil {
		return err
	}
	h.say("%s: training", name)
	out, err := h.runLoader(ctx, dir)
	if err != nil {
		return err
	}
	row := trainbench.Row{Name: name}
	for lines := strings.NewReader(out); len(row.Epochs) < headlineEpochs; {
		var percent, seconds float64
		if _, err := fmt.Fscanf(lines, "epoch %f %f\n", &percent, &seconds); err != nil {
			return fmt.Errorf("%s: the job printed %q: %w", name, out, err)
		}
		row.Epochs = append(row.Epochs, trainbench.Epoch{AU: percent / 100, Seconds: seconds})
		h.say("%s, epoch %d: AU %.1f in %.1f s", name, len(row.Epochs), percent, seconds)
	}
	h.rows = append(h.rows, row)
	return nil
}

func (h *headline) onLocalDisk(ctx context.Context) error {
	unix.Sync() // much faster than a sync for each file
	var names []string
	for _, f := range h.files {
		names = append(names, filepath.Join(h.local, f.path))
	}
	if err := drop(names); err != nil {
		return err
	}
	return h.measure(ctx, "local disk", h.local)
}

func (h *headline) onSpoke(ctx context.Context) error {
	if err := h.loadHub(ctx); err != nil {
		return err
	}
	if err := h.bed.RestartCold(ctx, 0); err != nil {
		return err
	}
	n, err := h.bed.StartSpoke(ctx, testbed.SpokeConfig{Link: realLink, Cache: h.cache, Protocol: "fuse"})
	if err != nil {
		return err
	}
	return errors.Join(h.measure(ctx, "spokefs", n.Address), h.logJobs(ctx, n), n.Stop())
}

// present adds the rows to the report, and draws them.
func (h *headline) present() error {
	w := h.job
	chart := trainbench.AUChart(h.rows, "spokefs", []string{
		fmt.Sprintf("RetinaNet's reads with PyTorch's DataLoader: %d files of %.0f kB, %d workers, batch %d, step %v (%.0f MB/s).",
			w.Files, float64(w.Size)/1e3, w.Workers, w.Batch, w.Step, w.Demand()/1e6),
		fmt.Sprintf("The data is in MinIO, behind a link of %s. Each cache starts empty, and holds %.0f %% of the data.",
			strings.ReplaceAll(realLink, ",", " and "), 100*float64(h.cache)/float64(int64(w.Files)*w.Size)),
	})
	t := &table{title: "RetinaNet with PyTorch", heads: []string{"Data is on"}}
	for i := range headlineEpochs {
		t.heads = append(t.heads, fmt.Sprint("AU, epoch ", i+1), "Seconds")
	}
	for _, row := range h.rows {
		var cells []string
		for _, e := range row.Epochs {
			cells = append(cells, number(100*e.AU), number(e.Seconds))
		}
		t.add(row.Name, cells...)
	}
	h.report.data, h.report.tables = strings.Join(chart.Setting, " "), append(h.report.tables, t)
	return h.draw(chart)
}
