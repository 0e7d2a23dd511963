package api

import (
	"context"
	"encoding/json"
	"time"

	"github.com/spokefs/spokefs/internal/retry"
)

// Wait polls a job until it ends, and returns its error. It decodes the job's result into result, and reports to
// progress; either may be nil. The job goes on if ctx ends first.
func (c *Client) Wait(ctx context.Context, job Job, result any, progress func(Progress)) (err error) {
	polling := retry.Backoff{First: 20 * time.Millisecond, Max: time.Second}
	for pause := polling.First; job.State == JobRunning; {
		if progress != nil {
			progress(job.Progress)
		}
		if !polling.Wait(ctx, &pause) {
			return ctx.Err()
		}
		if job, err = c.Job(ctx, job.ID); err != nil {
			return err
		}
	}
	if job.Error != nil {
		return job.Error
	}
	if result == nil || job.Result == nil {
		return nil
	}
	return json.Unmarshal(job.Result, result)
}
