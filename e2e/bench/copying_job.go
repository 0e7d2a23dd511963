package bench

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/testbed"
	"github.com/spokefs/spokefs/e2e/harness"
)

// jobTimeout ends two runs that hang. It is for scale 1, and for smaller scales too.
const jobTimeout = 20 * time.Minute

func (t *torchBench) withJobTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, time.Duration(max(1, t.cfg.Scale)*float64(jobTimeout)))
}

func (c *copying) checkpointSize() int { return max(1<<10, int(copyingCheckpoint*c.cfg.Scale)) }

// scripts returns deploy/python/benchmarks.
func (t *torchBench) scripts() string { return filepath.Dir(t.cfg.Loader[len(t.cfg.Loader)-1]) }

// python returns the command that starts Python with the package spokefs. Its last two words do that without the package.
func (t *torchBench) python() []string { return slices.Clone(t.cfg.Loader[:len(t.cfg.Loader)-1]) }

// job is a shell command that makes one or two runs.
type job struct {
	script     string
	runs       int
	lastWord   string // that a run prints at its end; empty: "saved"
	fromLaunch bool   // the clock starts before PyTorch is imported
	started    func() // is called when the clock starts; may be nil
}

// bothRuns returns the job that makes both runs on the data set below dir, and saves their checkpoints in out.
func (c *copying) bothRuns(dir, out string, planned bool) job {
	python := c.python()
	if planned {
		withoutEnv := python[len(python)-2:] // spokefs run adds to PYTHONPATH
		python = slices.Concat(python, []string{"-m", "spokefs", "run", "--"}, withoutEnv)
	}
	var runs []string
	for run := range c.parts {
		runs = append(runs, c.runCommand(python, filepath.Join(dir, torchFolder), c.manifest(run), filepath.Join(out, checkpointOf(run))))
	}
	return job{script: strings.Join(runs, " && "), runs: len(runs)}
}

// runCommand returns the shell command of one run.
func (c *copying) runCommand(python []string, folder, manifest, checkpoint string, options ...string) string {
	args := slices.Concat(python, []string{filepath.Join(c.scripts(), "experiment.py"), folder, manifest, checkpoint}, options)
	return fmt.Sprintf("%s --rate=%d --epochs=%d --batch=20 --workers=2 --checkpoint-size=%d",
		shellWords(args...), copyingMbit*1_000_000/8, copyingEpochs, c.checkpointSize())
}

func shellWords(args ...string) string {
	var quoted []string
	for _, arg := range args {
		quoted = append(quoted, "'"+strings.ReplaceAll(arg, "'", `'\''`)+"'")
	}
	return strings.Join(quoted, " ")
}

// runOnMount runs a job on the mount of a spoke, or mounts a portal of the spoke in a guest.
func (t *torchBench) runOnMount(ctx context.Context, n *testbed.Spoke, via client, portal string, jobOn func(dir string) job) (
	seconds [2]float64, err error,
) {
	unix.Sync()
	if via.inGuest() {
		j := jobOn("/mnt")
		j.script = fmt.Sprintf("mount -t nfs -o %s,port=$PORT $SERVER:/%s /mnt && %s && umount /mnt", via.options, portal, j.script)
		seconds, err = t.runInGuest(ctx, netip.MustParseAddrPort(n.Address).Port(), j)
	} else {
		seconds, err = t.runHere(ctx, jobOn(n.Address))
	}
	return seconds, n.Explain(err)
}

// time starts each run once it is ready, and returns how long it took to save its checkpoint.
func (j job) time(in io.Writer, out io.Reader) (seconds [2]float64, err error) {
	lines := bufio.NewScanner(out)
	await := func(word string) error {
		if !lines.Scan() || lines.Text() != word {
			return fmt.Errorf("the job printed %q instead of %q", lines.Text(), word)
		}
		_, err := io.WriteString(in, "\n")
		return err
	}
	for run := range j.runs {
		began := time.Now()
		if err := await("ready"); err != nil {
			return seconds, err
		}
		if !j.fromLaunch {
			began = time.Now()
		}
		if j.started != nil {
			j.started()
		}
		if err := await(cmp.Or(j.lastWord, "saved")); err != nil {
			return seconds, err
		}
		seconds[run] = time.Since(began).Seconds()
	}
	return seconds, nil
}

func (t *torchBench) runHere(ctx context.Context, j job) (seconds [2]float64, err error) {
	ctx, cancel := t.withJobTimeout(ctx)
	defer cancel()
	cmd := groupCommand(ctx, "sh", "-c", j.script)
	cmd.Stderr = t.cfg.Log
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return seconds, err
	}
	if err := cmd.Start(); err != nil {
		return seconds, err
	}
	if seconds, err = j.time(in, out); err != nil {
		cancel()
	}
	return seconds, errors.Join(err, cmd.Wait())
}

// runInGuest is runHere in user-mode Linux, which reaches the NFS server on that port, if any.
func (t *torchBench) runInGuest(ctx context.Context, nfs uint16, j job) (seconds [2]float64, err error) {
	ctx, cancel := t.withJobTimeout(ctx)
	defer cancel()
	guest := harness.KernelNFS{NFS: int(nfs), Memory: "1536M", Dirs: []string{t.dir, filepath.Dir(t.scripts())}}
	stdio, wait, err := guest.Start(ctx, j.script)
	if err != nil {
		return seconds, err
	}
	defer stdio.Close()
	if seconds, err = j.time(stdio, stdio); err != nil {
		stdio.Close() // the job ends at its next prompt
	}
	warnings, guestErr := wait()
	io.WriteString(t.cfg.Log, warnings)
	return seconds, errors.Join(err, guestErr)
}
