package api

import (
	"context"
	"encoding/json"
	"time"
)

// Wait polls a job until it ends, and returns its error. It decodes the job's result into result, and reports to
// progress; either may be nil. The job goes on if ctx ends first.
func (c *Client) Wait(ctx context.Context, job Job, result any, progress func(Progress)) (err error) {
	for pause := 20 * time.Millisecond; job.State == JobRunning; pause = min(2*pause, time.Second) {
		if progress != nil {
			progress(job.Progress)
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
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
