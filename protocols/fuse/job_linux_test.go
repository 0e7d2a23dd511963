package fuse

import (
	"os"
	"os/exec"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"
)

func TestAProcessGroupRunsUntilItsLastProcessEnds(t *testing.T) {
	began := time.Now()
	job := exec.Command("sleep", "1000")
	job.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := job.Start(); err != nil {
		t.Fatal(err)
	}
	group := processGroup{id: uint32(job.Process.Pid)}
	const tick = 10 * time.Millisecond // to which the kernel rounds a start down
	if age := group.Age(); !group.Runs() || age < 0 || age > time.Since(began)+2*tick {
		t.Errorf("a new group: runs %v, age %v", group.Runs(), age)
	}
	if groups, ok := group.Ancestors(); !ok || os.Getpid() > 1 && slices.Index(groups, uint32(syscall.Getpgrp())) != 0 {
		t.Errorf("its ancestors are %v, and known: %v", groups, ok)
	}
	job.Process.Kill()
	job.Wait()
	if _, known := group.Ancestors(); group.Runs() || known {
		t.Error("it runs after its end, or has ancestors")
	}
}

func TestOnlyALiveThreadOfAnotherProcessIsOne(t *testing.T) {
	self, parent := uint32(os.Getpid()), uint32(os.Getppid())
	threads, err := os.ReadDir("/proc/self/task")
	if err != nil {
		t.Fatal(err)
	}
	sibling, _ := strconv.Atoi(threads[1].Name())
	const gone = 1 << 30
	for other, want := range map[uint32]bool{parent: true, self: false, uint32(sibling): false, gone: false, 0: false} {
		if got := isOtherProcess(self, other); got != want {
			t.Errorf("thread %d: %v, want %v", other, got, want)
		}
	}
}
