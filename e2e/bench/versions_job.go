package bench

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"time"
)

// modelJob is "weights.py serve".
type modelJob struct {
	in      io.WriteCloser
	answers *bufio.Scanner
	wait    func() error
}

func (v *versions) startJob(ctx context.Context) (*modelJob, error) {
	cmd := groupCommand(ctx, v.script("serve")...)
	cmd.Stderr = v.cfg.Log
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return nil, err
	}
	return &modelJob{in: in, answers: bufio.NewScanner(out), wait: cmd.Wait}, cmd.Start()
}

func (j *modelJob) order(words ...any) error {
	if _, err := fmt.Fprintln(j.in, words...); err != nil {
		return err
	}
	if !j.answers.Scan() || j.answers.Text() != "done" {
		return fmt.Errorf("weights.py answered %q to %v", j.answers.Text(), words)
	}
	return nil
}

// timed is order, and returns the seconds that it took.
func (j *modelJob) timed(words ...any) (float64, error) {
	began := time.Now()
	err := j.order(words...)
	return time.Since(began).Seconds(), err
}

func (j *modelJob) stop() error { return errors.Join(j.in.Close(), j.wait()) }
