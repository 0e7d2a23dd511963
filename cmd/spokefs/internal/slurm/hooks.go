package slurm

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
)

// Spoke is the part of the admin API that the hooks use.
type Spoke interface {
	admin.Warmer
	PublishWrites(ctx context.Context, namespace string) error
	Status(ctx context.Context) (admin.Status, error)
}

// Hooks are a compute node's prolog and epilog. Their errors are for the operator's log, and must not fail the job.
type Hooks struct {
	Spoke Spoke
	// StateDir has a record for each running job that asked for something. A reboot must empty it.
	StateDir string
	// Publish is how long an epilog waits for the node's writes to reach the hub. With 0 it does not wait.
	Publish time.Duration
}

// PrologOptions are the operator's limits on a job.
type PrologOptions struct {
	Wait   time.Duration // after which the job starts, while fetching goes on
	Budget int64         // bytes, shared evenly among the job's paths; 0: no limit
}

// patience bounds each stage of a hook, except for the wait for content.
const patience = 20 * time.Second

const holderPrefix = "slurm:"

// Prolog pins what the job names, and waits for it. Problems are also kept for the user's report.
func (h Hooks) Prolog(ctx context.Context, j Job, o PrologOptions) error {
	if !j.asks() {
		return nil
	}
	began := time.Now()
	// Before the first pin, which another job's hook would otherwise release.
	if err := h.save(j.ID, record{Problem: "the prolog was interrupted"}); err != nil {
		return err
	}
	var r record
	var err error
	if r.Paths, err = h.pinAll(ctx, j, o.Budget); err != nil {
		r.Problem = err.Error()
	}
	h.await(ctx, r.Paths, o.Wait)
	r.Before, r.Delayed = h.counts(ctx), time.Since(began)

	errs := []error{err, h.save(j.ID, r)}
	for _, p := range r.Paths {
		if p.Problem != "" {
			errs = append(errs, fmt.Errorf("%q: %s", p.Path, p.Problem))
		}
	}
	return errors.Join(errs...)
}

func (h Hooks) pinAll(ctx context.Context, j Job, budget int64) (pins []pathRecord, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	paths, err := j.paths()
	if err != nil {
		return nil, err
	}
	u, err := lookUpUser(ctx, j)
	if err != nil {
		return nil, err
	}
	// This makes room, and also removes the pins of an earlier run of this job whose epilog failed.
	if _, err := h.release(ctx, j.ID); err != nil {
		return nil, err
	}
	if budget > 0 {
		budget = max(1, budget/int64(max(1, len(paths))))
	}
	for _, path := range paths {
		p := pathRecord{Path: path}
		if p.WarmJob, err = h.pin(ctx, u, path, admin.WarmRequest{Budget: budget, Holder: u.holder(holderName(j.ID))}); err != nil {
			p.Problem = err.Error()
		}
		pins = append(pins, p)
	}
	return pins, nil
}

func holderName(job uint32) string { return fmt.Sprint(holderPrefix, job) }

// pin starts a warm-up of a path. The spoke checks the user's permissions, at every scan.
func (h Hooks) pin(ctx context.Context, u user, path string, r admin.WarmRequest) (id int, err error) {
	if path, err = u.resolve(ctx, path); err != nil {
		return 0, err
	}
	mountinfo, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return 0, err
	}
	if r.Subtree, err = subtreeAt(string(mountinfo), path); err != nil {
		return 0, err
	}
	job, err := h.Spoke.Warm(ctx, r)
	return job.ID, err
}

// await waits for the warm-ups to end, and notes those that have failed or are late.
func (h Hooks) await(ctx context.Context, pins []pathRecord, wait time.Duration) {
	const interval = 200 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for i := range pins {
		pins[i].Late = pins[i].WarmJob != 0
	}
	for ctx.Err() == nil {
		jobs, _ := h.Spoke.WarmJobs(ctx) // a spoke that restarts continues them
		for i := range pins {
			if job, ok := byID(jobs, pins[i].WarmJob); ok {
				pins[i].Late, pins[i].Problem = job.Active(), job.Error
			}
		}
		if !slices.ContainsFunc(pins, func(p pathRecord) bool { return p.Late }) {
			return
		}
		time.Sleep(interval)
	}
}

func byID(jobs []admin.WarmJob, id int) (admin.WarmJob, bool) {
	if i := slices.IndexFunc(jobs, func(j admin.WarmJob) bool { return j.ID == id }); i >= 0 {
		return jobs[i], true
	}
	return admin.WarmJob{}, false
}

// Epilog releases the job's pins, and writes the report if the job has asked for something. It then waits until the hub has
// the node's writes, since an idle node may be switched off. It returns the report's lines, which are safe to print.
func (h Hooks) Epilog(ctx context.Context, j Job) ([]string, error) {
	lines, err := h.finish(ctx, j)
	return lines, errors.Join(err, h.awaitPublished(ctx))
}

func (h Hooks) awaitPublished(ctx context.Context) error {
	if h.Publish == 0 {
		return nil
	}
	probe, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	_, err := h.Spoke.WarmJobs(probe) // a spoke that hangs is not worth the whole wait
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, h.Publish)
		defer cancel()
		err = h.Spoke.PublishWrites(ctx, "")
	}
	if err != nil {
		return fmt.Errorf("written data may not have reached the hub, so keep this node and its disk: %w", err)
	}
	return nil
}

// finish releases the job's pins, and writes its report.
func (h Hooks) finish(ctx context.Context, j Job) ([]string, error) {
	r, err := h.load(j.ID)
	asked := !errors.Is(err, fs.ErrNotExist)
	var errs []error
	if asked {
		errs = append(errs, err, os.Remove(h.recordFile(j.ID)))
	}
	releasing, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	pins, releaseErr := h.release(releasing, j.ID)
	if errs = append(errs, releaseErr); !asked || err != nil {
		return nil, errors.Join(errs...)
	}
	lines := report(j, r, pins, h.counts(releasing))

	writing, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	u, err := lookUpUser(writing, j) // without the groups, the user may still be able to write
	errs = append(errs, err)
	if err := u.create(writing, j.reportFile(), strings.Join(lines, "\n")+"\n"); err != nil {
		errs = append(errs, fmt.Errorf("cannot write the report: %w", err))
	}
	return lines, errors.Join(errs...)
}

// release cancels the pins of one job, and of all jobs that have no record: their node was rebooted, or the spoke was
// down at their epilog. It returns the former as they were.
func (h Hooks) release(ctx context.Context, job uint32) (own []admin.WarmJob, err error) {
	all, err := h.Spoke.WarmJobs(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot reach the spoke: %w", err)
	}
	for _, pin := range all {
		holder, ok := slurmJobOf(pin)
		if !ok {
			continue
		}
		if holder == job {
			own = append(own, pin)
		} else if _, statErr := os.Stat(h.recordFile(holder)); !errors.Is(statErr, fs.ErrNotExist) {
			continue
		}
		// Another job's hook may have been faster.
		if _, cancelErr := h.Spoke.CancelWarm(ctx, pin.ID); fabric.CodeOf(cancelErr) != fabric.NotExist {
			err = errors.Join(err, cancelErr)
		}
	}
	return own, err
}

func slurmJobOf(pin admin.WarmJob) (job uint32, ok bool) {
	if pin.Holder == nil {
		return 0, false
	}
	number, ok := strings.CutPrefix(pin.Holder.Name, holderPrefix)
	n, err := strconv.ParseUint(number, 10, 32)
	return uint32(n), ok && err == nil
}

// counts returns nil if the spoke does not answer.
func (h Hooks) counts(ctx context.Context) *counts {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	status, err := h.Spoke.Status(ctx)
	if err != nil {
		return nil
	}
	return countsOf(&status)
}
