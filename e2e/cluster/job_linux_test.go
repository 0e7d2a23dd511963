package cluster

import (
	"io"
	"os/exec"
	"sync"
	"syscall"
	"testing"
)

// ownJob moves the test's process from one process group to the next, as if a scheduler started it again. A spoke stops a job
// that has lost a change, and the test's clients are all one job.
type ownJob struct {
	t *testing.T

	mu     sync.Mutex // guards the fields below
	leader *exec.Cmd  // of the present group, whose age the spoke takes from it
	input  io.Closer  // closing it ends the leader
	ended  bool
}

func startOwnJob(t *testing.T) *ownJob {
	j, before := &ownJob{t: t}, syscall.Getpgrp()
	j.restart()
	t.Cleanup(func() {
		j.mu.Lock()
		defer j.mu.Unlock()
		j.ended = true
		syscall.Setpgid(0, before) // that group may have ended
		j.endLeaderLocked()
	})
	return j
}

func (j *ownJob) restart() {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.ended {
		return
	}
	leader := exec.Command("cat")
	leader.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	input, err := leader.StdinPipe()
	if err == nil {
		err = leader.Start()
	}
	if err == nil {
		err = syscall.Setpgid(0, leader.Process.Pid)
	}
	if err != nil {
		j.t.Error("start a new job:", err)
		return
	}
	j.endLeaderLocked()
	j.leader, j.input = leader, input
}

func (j *ownJob) endLeaderLocked() {
	if j.leader != nil {
		j.input.Close()
		j.leader.Wait()
	}
}
