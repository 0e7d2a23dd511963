package bench

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
)

// jobTimeout ends two runs that hang. It is for scale 1, and for smaller scales too.
const jobTimeout = 20 * time.Minute

func (c *copying) withJobTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, time.Duration(max(1, c.cfg.Scale)*float64(jobTimeout)))
}

func (c *copying) checkpointSize() int { return max(1<<10, int(copyingCheckpoint*c.cfg.Scale)) }

// scripts returns deploy/python/benchmarks.
func (c *copying) scripts() string { return filepath.Dir(c.cfg.Loader[len(c.cfg.Loader)-1]) }

// jobScript returns a shell command that makes both runs on the data set below dir, and saves their checkpoints in out.
func (c *copying) jobScript(dir, out string, planned bool) string {
	python := c.cfg.Loader[:len(c.cfg.Loader)-1]
	withoutEnv := python[len(python)-2:] // spokefs run adds to PYTHONPATH
	var runs []string
	for run := range c.parts {
		args := slices.Clone(python)
		if planned {
			args = slices.Concat(python, []string{"-m", "spokefs", "run", "--"}, withoutEnv)
		}
		args = append(args, filepath.Join(c.scripts(), "experiment.py"),
			filepath.Join(dir, torchFolder), c.manifest(run), filepath.Join(out, checkpointOf(run)))
		for i, arg := range args {
			args[i] = "'" + strings.ReplaceAll(arg, "'", `'\''`) + "'"
		}
		runs = append(runs, fmt.Sprintf("%s --rate=%d --epochs=%d --batch=20 --workers=2 --checkpoint-size=%d",
			strings.Join(args, " "), copyingMbit*1_000_000/8, copyingEpochs, c.checkpointSize()))
	}
	return strings.Join(runs, " && ")
}

// timeRuns starts each run once it is ready, and returns how long it took to save its checkpoint.
func timeRuns(in io.Writer, out io.Reader) (seconds [2]float64, err error) {
	lines := bufio.NewScanner(out)
	await := func(word string) error {
		if !lines.Scan() || lines.Text() != word {
			return fmt.Errorf("the job printed %q instead of %q", lines.Text(), word)
		}
		_, err := io.WriteString(in, "\n")
		return err
	}
	for run := range seconds {
		if err := await("ready"); err != nil {
			return seconds, err
		}
		began := time.Now()
		if err := await("saved"); err != nil {
			return seconds, err
		}
		seconds[run] = time.Since(began).Seconds()
	}
	return seconds, nil
}

func (c *copying) runHere(ctx context.Context, script string) (seconds [2]float64, err error) {
	ctx, cancel := c.withJobTimeout(ctx)
	defer cancel()
	cmd := groupCommand(ctx, "sh", "-c", script)
	cmd.Stderr = c.cfg.Log
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return seconds, err
	}
	if err := cmd.Start(); err != nil {
		return seconds, err
	}
	if seconds, err = timeRuns(in, out); err != nil {
		cancel()
	}
	return seconds, errors.Join(err, cmd.Wait())
}

// runInGuest is runHere in user-mode Linux, which reaches the NFS server on that port, if any.
func (c *copying) runInGuest(ctx context.Context, nfs uint16, script string) (seconds [2]float64, err error) {
	ctx, cancel := c.withJobTimeout(ctx)
	defer cancel()
	guest := harness.KernelNFS{NFS: int(nfs), Memory: "1536M", Dirs: []string{c.dir, filepath.Dir(c.scripts())}}
	stdio, wait, err := guest.Start(ctx, script)
	if err != nil {
		return seconds, err
	}
	defer stdio.Close()
	if seconds, err = timeRuns(stdio, stdio); err != nil {
		stdio.Close() // the job ends at its next prompt
	}
	warnings, guestErr := wait()
	io.WriteString(c.cfg.Log, warnings)
	return seconds, errors.Join(err, guestErr)
}
