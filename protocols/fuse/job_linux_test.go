package fuse

import (
	"context"
	"log/slog"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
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

// lockWatcher is a portal that records the job of the last wait for a lock.
type lockWatcher struct {
	fabric.Portal
	job *caller.Job
}

type lockWatcherFS struct {
	fabric.FS
	job *caller.Job
}

func (p lockWatcher) As(who fabric.Cred) fabric.FS { return lockWatcherFS{p.Portal.As(who), p.job} }

func (fs lockWatcherFS) Lock(ctx context.Context, _ fabric.Ino, _ fabric.Lock) error {
	*fs.job = caller.JobOf(ctx)
	return nil
}

// Without its job, a lock would cover all jobs of its user.
func TestAWaitForALockNamesItsJob(t *testing.T) {
	var job caller.Job
	f := newFiles(Config{}.WithDefaults(), lockWatcher{inMemory().portal, &job}, slog.Default())
	in := &fuse.LkIn{InHeader: inRoot, Lk: fuse.FileLock{Typ: syscall.F_WRLCK}}
	in.Pid = uint32(os.Getpid())
	if st := f.SetLkw(nil, in); st != fuse.OK || job == nil || job.ID() != uint32(syscall.Getpgrp()) {
		t.Errorf("%v, by the job %v", st, job)
	}
}
