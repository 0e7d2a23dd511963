package testenv

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// AwaitStuck returns once a thread of a process stays in the kernel, where it cannot be killed.
func AwaitStuck(t testing.TB, pid int) {
	t.Helper()
	deadline := time.Now().Add(2 * time.Minute)
	for seen := 0; seen < 20; { // a thread may also wait for a disk, for a moment
		if time.Now().After(deadline) {
			t.Fatalf("no thread of process %d is stuck", pid)
		}
		time.Sleep(10 * time.Millisecond)
		if seen++; !stuck(pid) {
			seen = 0
		}
	}
}

func stuck(pid int) bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	return slices.ContainsFunc(threads, func(name string) bool {
		stat, _ := os.ReadFile(name)
		i := bytes.LastIndexByte(stat, ')')
		return i > 0 && bytes.HasPrefix(stat[i:], []byte(") D "))
	})
}
