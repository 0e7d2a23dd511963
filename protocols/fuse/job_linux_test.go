package fuse

import (
	"os"
	"os/exec"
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
	job.Process.Kill()
	job.Wait()
	if group.Runs() {
		t.Error("it runs after its end")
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
