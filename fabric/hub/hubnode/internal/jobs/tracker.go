package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/storage"
)

// maxError bounds the text of an error in the status.
const maxError = 500

// Tracker records the attempts of one job, which must not overlap.
type Tracker struct {
	r   *Runner
	job Job

	// r.mu guards the rest.
	working                bool // an attempt runs, or the last one was cut short
	progressed             fabric.Instant
	failure                string
	refused                bool           // the failure is a store's denial
	failingSince, failedAt fabric.Instant // the first and the last failure in a row
}

// Track returns the Tracker of a job that has its own loop. The caller calls Forget when that ends.
func (r *Runner) Track(j Job) *Tracker { return &Tracker{r: r, job: j} }

type trackerKey struct{}

// Progress records that the job to which ctx belongs, if any, has got further.
func Progress(ctx context.Context) {
	if t, ok := ctx.Value(trackerKey{}).(*Tracker); ok {
		t.r.mu.Lock()
		defer t.r.mu.Unlock()
		t.progressed = t.r.now()
	}
}

// Attempt calls do, records its outcome, and logs when failures begin and end.
func (t *Tracker) Attempt(ctx context.Context, do func(context.Context) error) error {
	if t.job.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, t.job.Timeout)
		defer cancel()
	}
	t.begin()
	err := do(context.WithValue(ctx, trackerKey{}, t))
	if err != nil && ctx.Err() != nil {
		return err
	}
	switch wasFailing := t.end(err); {
	case err != nil && !wasFailing:
		t.r.log.Warn("background job failed; will retry", "job", t.job.Name, "namespace", t.job.Namespace, "err", err)
	case err == nil && wasFailing:
		t.r.log.Info("background job succeeds again", "job", t.job.Name, "namespace", t.job.Namespace)
	}
	return err
}

func (t *Tracker) begin() {
	t.r.mu.Lock()
	defer t.r.mu.Unlock()
	t.r.trackers[t] = true
	if !t.working {
		t.working = true
		t.progressed = t.r.now()
	}
}

func (t *Tracker) end(err error) (wasFailing bool) {
	t.r.mu.Lock()
	defer t.r.mu.Unlock()
	wasFailing = t.failure != ""
	if !wasFailing {
		t.failingSince = t.r.now()
	}
	t.working = false
	t.failure = ""
	if err != nil {
		t.failure = fmt.Sprintf("%.*s", maxError, err)
		t.refused = errors.Is(err, storage.ErrDenied)
		t.failedAt = t.r.now()
	}
	return wasFailing
}

// Failure returns why the last attempt failed, or "".
func (t *Tracker) Failure() string {
	t.r.mu.Lock()
	defer t.r.mu.Unlock()
	return t.failure
}

// Forget takes the job out of the status, until its next attempt.
func (t *Tracker) Forget() {
	t.r.mu.Lock()
	defer t.r.mu.Unlock()
	delete(t.r.trackers, t)
	t.working = false
	t.failure = ""
}

func (t *Tracker) describeLocked(now fabric.Instant) admin.BackgroundJob {
	out := admin.BackgroundJob{
		Name: t.job.Name, Namespace: t.job.Namespace, Error: t.failure, Patience: cmp.Or(t.job.Patience, defaultPatience),
	}
	if t.failure != "" {
		out.Refused = t.refused
		out.Failing = t.failedAt.Sub(t.failingSince) // not until now, because a long retry may be going well
	}
	if t.working {
		out.Stalled = now.Sub(t.progressed)
	}
	return out
}
